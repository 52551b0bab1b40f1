import { expect, test } from 'vitest'
import { RollcallError } from '../../../src/base/errors.ts'
import { PeerReports } from '../../../src/tracker/sync/peer-reports.ts'
import { Lateness } from '../../../src/base/time/ticker.ts'
import { SyncCounts } from '../../../src/tracker/sync/sync-counts.ts'

test('SyncCounts counts all failures, and keeps the last eight with short messages', () => {
  const counts = new SyncCounts()
  for (let n = 0; n < 10_000; n++) counts.failed(`peer-${n}`, 'gap', new Error(`${n} `.repeat(1_000)), n)
  counts.failed('last', 'retry', new RollcallError('ROLLCALL_PEER_UNREACHABLE', 'gone'), 10_000)
  expect(counts.byCause.gap).toEqual({ begun: 0, failed: 10_000, frames: 0 })
  expect(counts.byCause.retry.failed).toBe(1)
  expect(counts.failures).toHaveLength(8)
  expect(counts.failures[0]).toMatchObject({
    peer: 'peer-9993',
    cause: 'gap',
    code: 'ROLLCALL_SYNC_FAILED',
    at: 9_993,
  })
  expect(counts.failures[0]!.message).toHaveLength(200)
  expect(counts.failures[7]).toEqual({
    peer: 'last',
    cause: 'retry',
    code: 'ROLLCALL_PEER_UNREACHABLE',
    message: 'gone',
    at: 10_000,
  })
})

test('PeerReports keeps the last report of each peer, and drops the oldest above its limit', () => {
  const reports = new PeerReports(3)
  const report = (version: number) => ({ head: { incarnation: 1, version }, at: version })
  reports.set('kept', report(1))
  for (let n = 0; n < 10_000; n++) {
    reports.set(`peer-${n}`, report(n))
    reports.set('kept', report(n))
  }
  expect(reports.get('kept')).toEqual(report(9_999))
  expect(reports.get('peer-9999')).toEqual(report(9_999))
  expect(reports.get('peer-9998')).toEqual(report(9_998))
  expect(reports.get('peer-9997')).toBeUndefined()
})

test('Lateness has the delay of the last tick, and the worst delay of the last 64 ticks', () => {
  const lateness = new Lateness()
  expect([lateness.lastMs, lateness.worstMs, lateness.ticks]).toEqual([0, 0, 0])
  lateness.note(900)
  for (let n = 0; n < 63; n++) lateness.note(n)
  expect([lateness.lastMs, lateness.worstMs, lateness.ticks]).toEqual([62, 900, 64])
  lateness.note(-3)
  expect([lateness.lastMs, lateness.worstMs, lateness.ticks]).toEqual([0, 62, 64])
})
