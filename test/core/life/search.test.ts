import { describe, expect, test } from 'vitest'
import type { Finding } from '../../../src/core/dial-verdict.ts'
import type { Purpose } from '../../../src/core/life/evidence.ts'
import type { HintKind, Member, Search } from '../../../src/core/life/member.ts'
import { AROUND, CONNECTED, counts, doubted, doubtOf, DOWN, heard, SUSPECTED, tell, UP } from './cases.ts'
import { DOWN_MS, HEARD_AT, NOW, PROBE_MS, TIMEOUT_MS } from './cases.ts'

const SINCE = NOW - 1_000
const MANY_LOST = counts({ all: 100, searched: 9 })
const FORMER_NEIGHBOUR = doubted(UP, { link: 'closed' })
const hintedAt = (at: number) => ({ hints: { ...AROUND.hints, lastAt: () => at } })

function searched(member: Member, is: Search['is'], more: Partial<Search> = {}): Member {
  return doubted(member, {
    ...doubtOf(member),
    ...member.proof,
    search: { is, cause: 'silent', since: SINCE, round: 0, ...more },
  })
}
const waited = (member: Member, around = {}) =>
  tell(member, { is: 'waited', search: member.doubt.search! }, around)
const dialled = (member: Member, purpose: Purpose, around = {}, found: Finding = 'unknown') =>
  tell(member, { is: 'dialled', found, purpose }, around)

describe('a hint', () => {
  const hinted = (member: Member, kind: HintKind, around = {}) => tell(member, { is: 'hinted', kind }, around)

  test('makes this node probe a neighbour, and only a hint of a death makes it lost', () => {
    expect(hinted(UP, 'silent', CONNECTED)).toMatchObject({ outcome: 'up: probe', member: UP })
    expect([hinted(UP, 'lost').doubt.lostAt, hinted(UP, 'silent').doubt.lostAt]).toEqual([NOW, undefined])
  })

  test.each([
    ['lost', 100, 10, NOW + TIMEOUT_MS],
    ['silent', 1_000, 40, NOW + TIMEOUT_MS],
    ['late', 6, 3, NOW - TIMEOUT_MS],
  ] as const)(
    'of the kind %s spreads the dials of %i nodes over %i ms',
    (kind, up, spreadMs, unlessHeardAfter) => {
      const next = { is: 'checkDue', kind, unlessHeardAfter } as const
      expect(hinted(UP, kind, counts({ up })).effects).toEqual([{ do: 'wait', ms: 0, spreadMs, next }])
      expect(tell(heard(UP, unlessHeardAfter), next).effects).toEqual([
        { do: 'dial', mode: 'port', purpose: kind },
      ])
      expect(tell(heard(UP, unlessHeardAfter + 1), next).effects).toEqual([])
      expect(tell(UP, next, CONNECTED).effects).toEqual([])
    },
  )

  test('causes one dial of each kind in 5 s, and the next one is late but not left out', () => {
    const second = hinted(hinted(UP, 'lost').member, 'lost')
    expect(second.effects).toMatchObject([{ ms: 5_000 }])
    expect(hinted(second.member, 'lost').effects).toEqual([])
    expect(hinted(second.member, 'late').effects).toMatchObject([{ ms: 0 }])
  })

  test('about a late node is ignored while there are many', () => {
    const frequent = { hints: { ...AROUND.hints, areAsksFrequent: true } }
    expect([hinted(UP, 'late', frequent).outcome, hinted(UP, 'lost', frequent).outcome]).toEqual([
      'up:',
      'up: wait',
    ])
  })
})

describe('a search', () => {
  test.each([
    [100, 32_000, 4_699, 'up: wait'],
    [100, 32_000, 4_700, 'suspected: suspected wait'],
    [100, 300_000, 5_699, 'up: wait'],
    [100, 300_000, 5_700, 'suspected: suspected wait'],
    [100, 10_000, 1_500, 'up: wait'],
    [100, DOWN_MS, 1_500, 'suspected: suspected wait'],
    [4, 32_000, 1_500, 'suspected: suspected wait'],
  ])(
    'among %i nodes, for one with a down period of %i ms that was heard %i ms ago: %s',
    (up, downPeriodMs, ms, outcome) => {
      const member = searched(heard({ ...UP, downPeriodMs }, NOW - ms), 'calling')
      expect(waited(member, { ...counts({ all: up, up }), ...hintedAt(NOW - 700) }).outcome).toBe(outcome)
    },
  )

  test.each([
    ['8 are searched for', counts({ searched: 8 }), 'up: ping', 'up: ping'],
    ['many are lost', MANY_LOST, 'up: wait', 'up: wait'],
  ])('asks the neighbours only about few nodes: %s', (_, around, ofSilent, ofLate) => {
    expect([dialled(UP, 'silent', around).outcome, dialled(UP, 'late', around).outcome]).toEqual([
      ofSilent,
      ofLate,
    ])
    expect(dialled(FORMER_NEIGHBOUR, 'transport', around).outcome).toBe('up: ping')
  })

  test('begins after a dial of the transport only for a former neighbour, or a new refusal', () => {
    expect(dialled(UP, 'transport').outcome).toBe('up:')
    expect(dialled(UP, 'conflict').outcome).toBe('up:')
    expect(dialled(FORMER_NEIGHBOUR, 'conflict').outcome).toBe('up: ping')
    expect(dialled(UP, 'transport', {}, 'refused').doubt.search?.cause).toBe('late')
    expect(dialled(FORMER_NEIGHBOUR, 'transport', {}, 'alive').outcome).toBe('up:')
    expect(dialled(FORMER_NEIGHBOUR, 'transport').doubt).toMatchObject({
      link: 'closed',
      search: { is: 'pinging', cause: 'disconnected' },
    })
    expect(dialled(FORMER_NEIGHBOUR, 'transport', {}, 'refused').doubt.link).toBeUndefined()
    expect(dialled(DOWN, 'silent').outcome).toBe('down:')
  })

  test('begins again only if the node has answered the running one', () => {
    const member = searched(UP, 'pausing')
    expect([member, heard(member, SINCE)].map((each) => dialled(each, 'silent').outcome)).toEqual([
      'up:',
      'up: ping',
    ])
  })

  test('first waits for the answer to the hint of another node', () => {
    const { member, effects } = dialled(SUSPECTED, 'silent', hintedAt(NOW - 200))
    expect(effects).toMatchObject([{ do: 'wait', ms: 500, spreadMs: 0 }])
    expect(waited(member)).toMatchObject({ outcome: 'suspected: ping', doubt: { search: { is: 'pinging' } } })
    expect(waited(heard(member, NOW - 200)).outcome).toBe('up: recovered')
    expect(dialled(UP, 'silent', hintedAt(NOW - 700)).outcome).toBe('up: ping')
  })

  test.each([
    ['late', { kind: 'late', pauseMs: TIMEOUT_MS }],
    ['silent', { kind: 'silent' }],
    ['disconnected', { kind: 'silent', since: SINCE }],
  ] as const)('with the cause %s sends a hint if no neighbour reaches the node', (cause, hint) => {
    const member = searched(SUSPECTED, 'pinging', { cause })
    const pinged = (isReached: boolean, purpose = member.doubt.search!) =>
      tell(member, { is: 'pinged', isReached, purpose })
    const next = { is: 'waited', search: { ...member.doubt.search, is: 'calling' } }
    expect(pinged(false).effects).toEqual([
      { do: 'hint', ...hint },
      { do: 'wait', ms: 700, spreadMs: 0, next },
    ])
    expect(pinged(true)).toMatchObject({ outcome: 'up: recovered', doubt: { search: undefined } })
    expect(pinged(true, { ...member.doubt.search! }).outcome).toBe('suspected:')
  })

  test('suspects a node that does not answer the hint, and ends when it is heard', () => {
    const member = searched(UP, 'calling')
    expect(waited(member, hintedAt(NOW)).effects).toMatchObject([{ reason: 'unreachable' }, { do: 'wait' }])
    expect(waited(member, hintedAt(HEARD_AT + TIMEOUT_MS)).outcome).toBe('up: wait')
    expect(waited(heard(member, SINCE)).doubt).toEqual({})
  })

  test('pauses for 1, 2, 4 and then always 8 probe periods', () => {
    for (const [round, periods] of [1, 2, 4, 8, 8].entries()) {
      const { effects, doubt } = waited(searched(UP, 'calling', { round }))
      expect(effects).toMatchObject([{ ms: 0.75 * periods * PROBE_MS, spreadMs: 0.25 * periods * PROBE_MS }])
      expect(doubt.search).toMatchObject({ is: 'pausing', round: round + 1 })
    }
  })

  test('dials after a pause, and in a large cluster only a former neighbour connects', () => {
    const after = (member: Member, around: object) =>
      waited(searched(member, 'pausing'), { ...hintedAt(NOW), ...around })
    const purpose = { is: 'dialling', cause: 'silent', since: NOW, round: 0 }
    expect(after(UP, counts({ all: 7 }))).toMatchObject({
      effects: [{ do: 'dial', mode: 'now', purpose }],
      doubt: { search: purpose },
    })
    expect(after(UP, counts({ all: 8 })).outcome).toBe('up: wait')
    expect(after(FORMER_NEIGHBOUR, MANY_LOST).effects).toMatchObject([{ mode: 'now' }])
    expect(after(SUSPECTED, hintedAt(HEARD_AT)).outcome).toBe('up: recovered')
  })

  test('goes on after a dial with pings, or without them if many are lost', () => {
    const member = searched(UP, 'dialling')
    expect(dialled(member, member.doubt.search!)).toMatchObject({
      outcome: 'up: ping',
      doubt: { search: { since: NOW } },
    })
    expect(dialled(member, member.doubt.search!, MANY_LOST).outcome).toBe('up: wait')
  })

  test('dials a displaced node when it becomes suspected', () => {
    const after = (member: Member, hintAt = NOW) =>
      waited(searched(doubted(member, { addressTakenAt: NOW }), 'calling'), hintedAt(hintAt)).effects.at(-1)
    expect(after(UP)).toEqual({ do: 'dial', mode: 'queued', purpose: 'conflict' })
    expect([after(SUSPECTED)?.do, after(UP, 0)?.do]).toEqual(['wait', 'wait'])
  })

  test('ends with a connection', () => {
    const member = searched(FORMER_NEIGHBOUR, 'pausing')
    expect(tell(member, { is: 'connected' }).doubt).toEqual({})
    expect(waited(searched(UP, 'pinging'), CONNECTED).doubt).toEqual({})
  })
})
