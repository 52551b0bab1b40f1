import { expect, test } from 'vitest'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { MonitoredEntries } from '../../../src/tracker/monitors/monitored-entries.ts'
import { startStopwatch } from '../../support/stopwatch.ts'

test('the entries of one monitor can end one by one, however many there are', () => {
  const entries = new MonitoredEntries(() => undefined)
  const monitor = new Monitor()
  /** Adds `count` entries, and takes them one by one. Returns how long taking them took, ms. */
  const take = (count: number): number => {
    for (let key = 0; key < count; key++) entries.add(monitor, 'topic', String(key), key)
    const elapsedMs = startStopwatch()
    // The newest first: a search from the start would visit all others.
    for (let key = count - 1; key >= 0; key--) entries.take(monitor, 'topic', String(key))
    return elapsedMs()
  }
  // It takes some 50 ms. With a search for each, it would take many seconds.
  expect(take(100_000)).toBeLessThan(2_000)
  expect(entries.take(monitor)).toEqual([])
  monitor.close()
})
