import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import type { Channel } from '../../../src/tracker/ports.ts'
import { ProbeChannel } from '../../../src/tracker/failure-detection/probe-channel.ts'
import { AnsweringChannel } from './answering-channel.ts'

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

test('the channel stays open between probes, and is opened again if it broke or could not be opened', async () => {
  const clock = new VirtualClock()
  const channels: Channel[] = []
  let reachable = false
  const probes = new ProbeChannel(clock, {
    open: () => {
      if (!reachable) return Promise.reject(new Error('unreachable'))
      const channel = new AnsweringChannel()
      channels.push(channel)
      return Promise.resolve(channel)
    },
    heard: () => undefined,
    news: () => ({}),
    received: () => undefined,
    delayed: () => undefined,
    rejected: () => undefined,
  })
  const first = probes.ping(1_000)
  await nextTurn()
  await clock.advance(1_000)
  expect(await first).toBe(false)
  reachable = true
  expect(await probes.ping(1_000)).toBe(true)
  expect(await probes.ping(1_000)).toBe(true)
  expect(channels).toHaveLength(1)
  channels[0]?.abort(new Error('broken'))
  await nextTurn()
  expect(await probes.ping(1_000)).toBe(true)
  expect(channels).toHaveLength(2)
  const last = probes.ping(1_000)
  probes.stop()
  expect(await last).toBe(false)
})

test('if this node itself was blocked, it waits once more before a probe counts as unanswered', async () => {
  const world = new VirtualClock()
  const clock = world.node()
  const channel = new AnsweringChannel()
  channel.answers = false
  const delays: number[] = []
  const probes = new ProbeChannel(clock, {
    open: () => Promise.resolve(channel),
    heard: () => undefined,
    news: () => ({}),
    received: () => undefined,
    delayed: (ms) => delays.push(ms),
    rejected: () => undefined,
  })
  const first = probes.ping(1_000)
  await nextTurn()
  clock.stall(5_000)
  await world.advance(5_500)
  expect(delays).toEqual([4_000])
  channel.answer(1)
  await nextTurn()
  expect(await first).toBe(true)
  // Without an answer, the second probe stays unanswered.
  const second = probes.ping(1_000)
  await nextTurn()
  clock.stall(2_000)
  await world.advance(3_100)
  expect(await second).toBe(false)
  expect(delays).toEqual([4_000, 5_500, 1_000])
})

test('the round trip does not include the time to open the channel', async () => {
  const clock = new VirtualClock()
  const probes = new ProbeChannel(clock, {
    open: () => new Promise((resolve) => clock.setTimer(() => resolve(new AnsweringChannel()), 600)),
    heard: () => undefined,
    news: () => ({}),
    received: () => undefined,
    delayed: () => undefined,
    rejected: () => undefined,
  })
  expect(probes.counts.roundTripMs).toBeUndefined()
  const first = probes.ping(1_000)
  await clock.advance(600)
  expect(await first).toBe(true)
  expect(probes.counts.roundTripMs).toBe(0)
})
