import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { NO_LOAD } from '../../../../src/base/time/load.ts'
import { Watchdog } from '../../../../src/transports/libp2p/mesh/watchdog.ts'

const cleanups: (() => void)[] = []
beforeEach(() => void vi.useFakeTimers())
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup()
  vi.useRealTimers()
})

const PERIOD_MS = 2_000

/** A watchdog with one neighbour. `reconnects` lists the connections that it closed. */
function startWatchdog(isFlooding: boolean, isHealthy = (): boolean => true) {
  const reconnects: string[] = []
  const watchdog = new Watchdog({
    periodMs: PERIOD_MS,
    load: () => NO_LOAD,
    isFlooding,
    neighbours: () => ['peer'],
    isHealthy,
    reconnect: (peer) => reconnects.push(peer),
    cleanUp: () => undefined,
  })
  cleanups.push(() => {
    watchdog.stop()
  })
  watchdog.start()
  return { watchdog, reconnects }
}

/** Lets the watchdog check its neighbour `count` times. It sees messages only after its first check. */
const check = (count = 1): void => void vi.advanceTimersByTime(count * PERIOD_MS)

/** In each of `count` periods, messages of the neighbour arrive only through another node. */
function hearIndirectly(watchdog: Watchdog, count: number, messages = 1): void {
  for (let period = 0; period < count; period++) {
    for (let message = 0; message < messages; message++) watchdog.heard('peer', 'other')
    check()
  }
}

describe('the watchdog', () => {
  test('reconnects when the messages of a neighbour arrive only through others for eight checks, and doubles this limit each time', () => {
    const { watchdog, reconnects } = startWatchdog(true)
    check()
    hearIndirectly(watchdog, 7)
    watchdog.heard('peer', 'peer')
    // A message often arrives through others as well.
    watchdog.heard('peer', 'other')
    check()
    hearIndirectly(watchdog, 7)
    expect(reconnects).toEqual([])
    // Without any message, nothing is known.
    check(10)
    expect(reconnects).toEqual([])
    hearIndirectly(watchdog, 1)
    expect(reconnects).toHaveLength(1)
    hearIndirectly(watchdog, 15)
    expect(reconnects).toHaveLength(1)
    hearIndirectly(watchdog, 1)
    expect(reconnects).toHaveLength(2)
  })

  test('does not reconnect because another member repeats many old messages', () => {
    const { watchdog, reconnects } = startWatchdog(true)
    check()
    hearIndirectly(watchdog, 7, 1_000)
    expect(reconnects).toEqual([])
  })

  test('ignores indirect messages when publishers do not flood', () => {
    const { watchdog, reconnects } = startWatchdog(false)
    check()
    hearIndirectly(watchdog, 20)
    expect(reconnects).toEqual([])
  })

  test('ignores a single failed check', () => {
    let count = 0
    const { reconnects } = startWatchdog(true, () => {
      count += 1
      return count % 2 === 0
    })
    check(10)
    expect(count).toBe(10)
    expect(reconnects).toEqual([])
  })
})

test('the checks run with the heartbeat of gossipsub, and go on by themselves when that stops', () => {
  const times: number[] = []
  const startedAt = Date.now()
  const { watchdog } = startWatchdog(true, () => times.push(Date.now() - startedAt) > 0)
  for (const ms of [300, 1_000, 1_000, 1_000, 1_000, 1_000]) {
    vi.advanceTimersByTime(ms)
    watchdog.heartbeat()
  }
  vi.advanceTimersByTime(3_000)
  watchdog.stop()
  for (const _ of [1, 2]) watchdog.heartbeat()
  expect(times).toEqual([1_300, 3_300, 5_300, 8_300])
})
