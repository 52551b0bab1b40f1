import { expect, test } from 'vitest'
import { outcomeFor, type Need } from '../../../src/core/knowledge/needs.ts'
import type { Knowledge } from '../../../src/core/knowledge/state.ts'
import { firstKnowledge } from '../../../src/core/knowledge/step.ts'

const STARTED_AT = 100_000
const NEEDS: Need[] = [
  ...(['ready', 'serving', 'handler', 'lookups', 'caughtUp', 'calls'] as const),
  ...(['feeds', 'presence', 'status', 'offline', 'pubsub', 'job'] as const),
]

const at = (ms: number, fields: Partial<Knowledge>): Knowledge => ({
  ...firstKnowledge(STARTED_AT),
  now: STARTED_AT + ms,
  hasSeeds: true,
  ...fields,
})

const SILENT = { leads: 'failed', isUnanswered: true } as const
const SYNCED = { firstSyncAt: STARTED_AT, newUntil: STARTED_AT, hasNeighbours: true }
const SYNCING = { start: { is: 'syncing', since: STARTED_AT, how: 'proven' }, hasNeighbours: true } as const
const INFORMED = { ...SYNCED, start: { is: 'informed', how: 'proven' } } as const
const ALONE = { start: { is: 'alone' }, hasSeeds: false, leads: 'none' } as const
const NEW = { ...INFORMED, newUntil: STARTED_AT + 3_000 }
const PAUSE = {
  endedAt: 0,
  long: undefined,
  stalePeers: new Set([]),
  hasFreshPeer: false,
  asks: 0,
  askedAt: 0,
}

// One letter for each of `NEEDS`: proven, assumed, timed out, or a dash while the wait goes on.
test.each<[string, Knowledge, string]>([
  ['a seed has not answered yet', at(4_999, {}), '----p-------'],
  ['the same after 5 s', at(5_000, {}), '----pt-ttt--'],
  ['the same after 10 s', at(10_000, {}), '----pt-ttt--'],
  ['the same after 30 s', at(30_000, {}), '----pttttt--'],
  ['all dials have failed', at(4_999, SILENT), '----p-------'],
  ['the same after 10 s', at(10_000, SILENT), '----pttttt--'],
  ['it is a seed itself', at(9_999, { ...SILENT, isSeed: true }), '----pt-ttt--'],
  ['the same after 10 s', at(10_000, { ...SILENT, isSeed: true }), '-aaapatttttt'],
  ['a seed rejects it', at(10_000, { leads: 'failed', isSeed: true }), '----pttttt--'],
  ['a saved peer has not answered yet', at(0, { hasSeeds: false }), '----p-------'],
  ['its saved peers reject it', at(0, { hasSeeds: false, leads: 'failed' }), '----p--ppp--'],
  ['one has dialled it', at(0, { hasSeeds: false, leads: 'failed', hasNeighbours: true }), '----p-------'],
  ['it has nobody to join', at(0, ALONE), 'pppppp-ppppp'],
  ['a saved peer rejects it later', at(0, { ...ALONE, leads: 'failed' }), '--pppp-ppp--'],
  ['it fetches entries', at(4_999, { ...SYNCED, ...SYNCING }), '----p--p--pp'],
  ['the same after 10 s', at(10_000, { ...SYNCED, ...SYNCING }), '----pt-pt-pp'],
  ['it counts its seeds', at(0, { ...SYNCED, start: { is: 'counting', how: 'proven' } }), '--p-p--ppppp'],
  ['it has joined', at(0, INFORMED), 'pppppppppppp'],
  ['its sync was late', at(0, { ...SYNCED, start: { is: 'informed', how: 'timed-out' } }), 'ttttpttppppp'],
  ['its seed has just started', at(2_999, NEW), 'ppppppppppa-'],
  ['that seed has run for 5 s', at(3_000, NEW), 'pppppppppptt'],
  ['it is such a seed', at(0, { ...NEW, isSeed: true }), 'pppppppppppp'],
  ['it is cut off', at(0, { ...INFORMED, isCutOff: true }), '--pppppppppp'],
  ['it is behind', at(0, { ...INFORMED, pause: PAUSE }), 'pppp--pppppp'],
  ['it closes while behind', at(0, { ...INFORMED, pause: PAUSE, life: 'closing' }), '--pp-tpppppp'],
  ['it closes before it has joined', at(0, { life: 'closing' }), '--ttpt------'],
])('%s', (_, known, letters) => {
  expect(NEEDS.map((need) => outcomeFor(need, known)?.[0] ?? '-').join('')).toBe(letters)
})

test('with aloneMs, a node that is no seed may assume that it is the first', () => {
  const rule = { aloneMs: 1_000, isForSeeds: false }
  expect([999, 1_000].map((ms) => outcomeFor('serving', at(ms, SILENT), rule))).toEqual([
    undefined,
    'assumed',
  ])
  expect(outcomeFor('ready', at(1_000, SILENT), rule)).toBeUndefined()
})
