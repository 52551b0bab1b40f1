import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { FlushSchedule } from '../../../src/tracker/gossip/flush-schedule.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { StubTransport } from '../stub-transport.ts'

test.each([
  ['the writes of other nodes slow down the beats of this one', 1, 3],
  ['the snapshots of new nodes do not', 0, 10],
])('%s', async (_, from, expected) => {
  const clock = new VirtualClock()
  const options = resolveTrackerOptions({ clock, transport: new StubTransport(), flush: 'eager' })
  const entry = { kind: 'put', version: 2, ref: 1, node: 'a', topic: 'room', key: 'k', meta: null } as const
  let beats = 0
  const schedule = new FlushSchedule(options, () => {
    beats++
    schedule.flushed(clock.now())
  })
  for (const node of 'bcdefghijk') schedule.heard(node, { incarnation: 1, from, to: 2, writes: [entry] })
  for (let write = 0; write < 10; write++) {
    schedule.wrote({ joins: [entry], leaves: [], updates: [] })
    await clock.advance(options.flushIntervalMs)
  }
  expect(beats).toBe(expected)
})
