import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/index.ts'
import { CountedClock } from '../../support/counted-clock.ts'
import { sleep } from '../../../src/base/time/waits.ts'
import type { Channel } from '../../../src/tracker/ports.ts'
import { TrafficCounter } from '../../../src/tracker/traffic-counter.ts'
import { TimedChannel } from '../../../src/tracker/sync/timed-channel.ts'

/** A channel whose sends resolve when the test calls the functions in `sends`. */
function stubChannel() {
  const sends: (() => void)[] = []
  const aborts: Error[] = []
  const channel: Channel = {
    send: () => new Promise((resolve) => sends.push(resolve)),
    messages: (async function* () {
      yield await Promise.resolve(new Uint8Array(1))
    })(),
    close: () => Promise.resolve(),
    abort: (reason) => aborts.push(reason),
  }
  return { channel, sends, aborts }
}

test('aborts the channel after timeoutMs without progress', async () => {
  const clock = new VirtualClock()
  const { channel, sends, aborts } = stubChannel()
  const timed = new TimedChannel(channel, clock, 1_000, new AbortController().signal, new TrafficCounter())
  await clock.advance(900)
  const sending = timed.send(new Uint8Array(10_000))
  sends[0]?.()
  await sending
  await clock.advance(900)
  for await (const message of timed.messages) expect(message).toHaveLength(1)
  expect(timed.lastProgressAt).toBe(1_800)
  await clock.advance(999)
  expect(aborts).toEqual([])
  await clock.advance(1)
  expect(aborts.map(String)).toEqual(['RollcallError: no progress for 1000 ms'])
})

test('aborts a channel that transfers too little, even if it never pauses for timeoutMs', async () => {
  const clock = new VirtualClock()
  const { channel, sends, aborts } = stubChannel()
  const timed = new TimedChannel(channel, clock, 1_000, new AbortController().signal, new TrafficCounter())
  for (let second = 0; second < 4; second++) {
    const sending = timed.send(new Uint8Array(1_000))
    sends[second]?.()
    await sending
    await clock.advance(499)
  }
  // The 4,000 bytes extend the time limit by one second.
  expect(aborts.map(String)).toEqual([])
  await clock.advance(4)
  expect(aborts.map(String)).toEqual(['RollcallError: less than 4 bytes per ms'])
})

test('a stall of this process counts neither as a pause nor against the rate', async () => {
  const time = new VirtualClock()
  const clock = time.node()
  const { channel, aborts } = stubChannel()
  const timed = new TimedChannel(channel, clock, 1_000, new AbortController().signal, new TrafficCounter())
  clock.stall(5_000)
  await time.advance(5_100)
  for await (const message of timed.messages) expect(message).toHaveLength(1)
  await time.advance(700)
  expect(aborts).toEqual([])
  await time.advance(400)
  expect(aborts).toHaveLength(1)
})

test('onIdle calls back once, after the given time without progress', async () => {
  const clock = new VirtualClock()
  const { channel, sends } = stubChannel()
  const timed = new TimedChannel(channel, clock, 1_000, new AbortController().signal, new TrafficCounter())
  let calls = 0
  timed.onIdle(500, () => calls++)
  await clock.advance(400)
  const sending = timed.send(new Uint8Array(1))
  sends[0]?.()
  await sending
  await clock.advance(499)
  expect(calls).toBe(0)
  await clock.advance(1)
  expect(calls).toBe(1)
  await clock.advance(400)
  expect(calls).toBe(1)
})

test.each(['stop', 'abort'] as const)(
  'after %s no timer is left, even if a send resolves later',
  async (end) => {
    const clock = new CountedClock()
    const { channel, sends, aborts } = stubChannel()
    const controller = new AbortController()
    const timed = new TimedChannel(channel, clock, 1_000, controller.signal, new TrafficCounter())
    timed.onIdle(500, () => undefined)
    expect(clock.pending).toBe(2)
    const sending = timed.send(new Uint8Array(1))
    if (end === 'stop') timed.stop()
    else controller.abort(new Error('closing'))
    expect(clock.pending).toBe(0)
    sends[0]?.()
    await sending
    timed.onIdle(500, () => undefined)
    expect(clock.pending).toBe(0)
    expect(aborts).toHaveLength(end === 'abort' ? 1 : 0)
  },
)

test('an aborted sleep rejects with the reason and leaves no timer', async () => {
  const clock = new CountedClock()
  const controller = new AbortController()
  const sleeping = sleep(clock, 1_000, controller.signal)
  controller.abort(new Error('closing'))
  await expect(sleeping).rejects.toThrow('closing')
  await expect(sleep(clock, 0, controller.signal)).rejects.toThrow('closing')
  expect(clock.pending).toBe(0)
})

test('a sleep resolves after its time', async () => {
  const virtual = new VirtualClock()
  const sleeping = sleep(virtual, 10, new AbortController().signal)
  await virtual.advance(10)
  await expect(sleeping).resolves.toBeUndefined()
})
