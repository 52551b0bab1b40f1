import { describe, expect, test } from 'vitest'
import type { Finding } from '../../../src/core/dial-verdict.ts'
import type { Purpose } from '../../../src/core/life/evidence.ts'
import { wasFoundDead, type Member } from '../../../src/core/life/member.ts'
import { CONNECTED, counts, doubted, doubtOf, heard, tell } from './cases.ts'
import { DEAD, DOWN, FLOODING, JOINING, RETURNING, SUSPECTED, UP } from './cases.ts'
import { DOWN_MS, HEARD_AT, NOW, TIMEOUT_MS } from './cases.ts'

const beat = (direct: boolean, heardAt = NOW, incarnation = 1) =>
  ({ is: 'beat', sign: { incarnation, beat: 2, promiseMs: 1_000, heardAt, direct } }) as const
const dialled = (found: Finding, purpose: Purpose = 'transport') =>
  ({ is: 'dialled', found, purpose }) as const
const refusedSince = (since: number) => ({ absence: { found: 'refused', since } }) as const
const LOST = doubted(UP, { lostAt: NOW })

test.each([
  [{ is: 'reached' }, 'joining: | up: | up: recovered | down: | returning: | dead:'],
  [{ is: 'heardDirectly' }, 'joining: | up: | up: recovered | down: | returning: | dead:'],
  [{ is: 'contradicted' }, 'joining: | up: | suspected: | down: | returning: | dead:'],
  [{ is: 'notReached' }, 'joining: | up: | suspected: | down: challenge | returning: | dead: challenge'],
  [
    { is: 'answered', askedAt: NOW, syncWith: undefined },
    'joining: | up: | suspected: | returning: admit | returning: admit | returning: admit',
  ],
  [{ is: 'admitted' }, 'up: up | up: | suspected: | down: | up: up | dead:'],
  [{ is: 'delivered', via: 'c' }, 'joining: admit | up: | suspected: | down: | returning: sync | dead:'],
  [
    { is: 'offered', via: 'c' },
    'joining: admit | up: | suspected: | down: dial | returning: admit | dead: dial',
  ],
  [
    { is: 'offered', via: 'b' },
    'joining: admit | up: | suspected: | down: pingThrough | returning: admit | dead: pingThrough',
  ],
  [{ is: 'hinted', kind: 'silent' }, 'joining: | up: wait | suspected: wait | down: | returning: | dead:'],
  [{ is: 'flooding' }, 'joining: | suspected: suspected | suspected: | down: | returning: | dead:'],
  [{ is: 'lastProbe', askedAt: NOW }, 'joining: | up: hint | suspected: | down: | returning: | dead:'],
  [beat(true), 'joining: | up: | up: recovered | down: | returning: | dead:'],
  [beat(false), 'joining: | up: | up: recovered | down: | returning: | dead:'],
  [
    dialled('alive', 'return'),
    'joining: | up: | suspected: | returning: sync | returning: sync | returning: sync',
  ],
  [dialled('unknown', 'return'), 'joining: | up: | suspected: | down: hint | returning: hint | dead: hint'],
  [dialled('alive', 'silent'), 'joining: | up: | up: recovered | down: | returning: | dead:'],
  [dialled('alive', 'transport'), 'joining: | up: | suspected: | down: | returning: | dead:'],
  [dialled('alive', 'conflict'), 'joining: | up: | suspected: | down: | returning: | dead:'],
] as const)('%j in each state', (evidence, outcomes) => {
  const states = [JOINING, UP, SUSPECTED, DOWN, RETURNING, DEAD]
  expect(states.map((member) => tell(member, evidence).outcome).join(' | ')).toBe(outcomes)
})

describe('a sign of life', () => {
  test('outlives a refusal only if it comes over a connection that is still open', () => {
    const member = doubted(UP, { lostAt: NOW, ...refusedSince(NOW) })
    for (const sign of [beat(true), { is: 'heardDirectly' }] as const) {
      expect(tell(member, sign, CONNECTED).member.proof.ignoredFindings).toEqual(['refused'])
      expect(tell(member, sign).member.proof).toEqual(member.proof)
    }
    expect(tell(member, beat(false), CONNECTED).doubt).toEqual(doubtOf(member))
    expect(tell(member, beat(true), CONNECTED).doubt).toEqual({})
    expect(tell(LOST, beat(true), CONNECTED).member.proof).toEqual({ ignoredFindings: [] })
  })

  test('outlives it also by gossip, after more than downPeriodMs', () => {
    const after = (ms: number) =>
      tell(doubted(UP, refusedSince(NOW - ms)), beat(false)).member.proof.ignoredFindings
    expect([after(DOWN_MS), after(DOWN_MS + 1)]).toEqual([[], ['refused']])
  })

  test('ends a loss and a suspicion by gossip, after more than probeTimeoutMs', () => {
    const member = doubted(SUSPECTED, { lostAt: HEARD_AT })
    const [soon, later] = [0, 1].map((ms) => tell(member, beat(false, HEARD_AT + TIMEOUT_MS + ms)))
    expect([soon.outcome, soon.doubt]).toEqual(['suspected:', doubtOf(member)])
    expect([later.outcome, later.doubt]).toEqual(['up: recovered', {}])
    expect(tell(member, beat(true, HEARD_AT)).outcome).toBe('up: recovered')
  })

  test('does not end the suspicion of flooding, and nothing else ends with it', () => {
    expect(tell(UP, { is: 'flooding' }).effects).toEqual([
      { do: 'emit', event: 'suspected', reason: 'flooding' },
    ])
    expect(tell(FLOODING, beat(true)).outcome).toBe('suspected:')
    expect(tell(FLOODING, { is: 'withinLimits' }).outcome).toBe('up: recovered')
    expect(tell(SUSPECTED, { is: 'withinLimits' }).outcome).toBe('suspected:')
  })

  test('counts again from everybody while the node joins', () => {
    const again = { is: 'beat', sign: { ...beat(false).sign, beat: 1 } } as const
    expect([JOINING, UP].map((member) => tell(member, again).member.lastBeat.heardAt)).toEqual([
      NOW,
      HEARD_AT,
    ])
  })

  test('of a later incarnation reports the death of the earlier one, once', () => {
    const restarted = { do: 'emit', event: 'restarted' }
    expect([UP, DOWN, DEAD].map((member) => tell(member, beat(false, NOW, 2)).effects)).toEqual([
      [{ do: 'emit', event: 'down', reason: 'replaced' }, restarted],
      [{ do: 'emit', event: 'dead', reason: 'replaced' }, restarted],
      [restarted],
    ])
  })
})

test('probes without an answer count only if the node was up, and not heard, since they began', () => {
  const unanswered = (member: Member, askedAt: number) => tell(member, { is: 'unanswered', askedAt }).effects
  expect(unanswered(UP, HEARD_AT)).toEqual([])
  expect(unanswered({ ...UP, life: { is: 'up', upAt: NOW } }, NOW - 1)).toEqual([])
  expect(unanswered(UP, HEARD_AT + 1)).toEqual([
    { do: 'emit', event: 'suspected', reason: 'unanswered' },
    { do: 'hint', kind: 'silent' },
  ])
  const { effects } = tell(UP, { is: 'lastProbe', askedAt: NOW - 300 })
  expect(effects).toEqual([{ do: 'hint', kind: 'late', pauseMs: 300 }])
})

describe('a connection', () => {
  test('that ends is a loss, unless this node hung up or it timed out', () => {
    const end = (member: Member, hasTimedOut: boolean) =>
      tell(member, { is: 'disconnected', hasTimedOut }).doubt
    expect(end(UP, false)).toEqual({ link: 'closed', lostAt: NOW })
    expect(end(UP, true)).toEqual({ link: 'closed' })
    expect(end(tell(UP, { is: 'hangingUp' }).member, false)).toEqual({ link: 'closed' })
  })

  test('that this node closes while the peer restarts is lost, unless a firewall refuses its dials', () => {
    const lostAt = (member: Member) => {
      const restarted = tell(tell(member, { is: 'hangingUp' }).member, beat(true, NOW, 2)).member
      return tell(restarted, { is: 'disconnected', hasTimedOut: false }).doubt.lostAt
    }
    expect([lostAt(UP), lostAt(doubted(UP, { ignoredFindings: ['refused'] }))]).toEqual([NOW, undefined])
  })

  test('makes this node try once what a dial finds while the node lives', () => {
    const check = { do: 'dial', mode: 'port', purpose: 'firewall' }
    expect(tell(UP, { is: 'connected' }, CONNECTED).effects).toEqual([check])
    expect(tell(JOINING, { is: 'admitted' }, CONNECTED).effects).toContainEqual(check)
    expect(tell(DOWN, { is: 'connected' }, CONNECTED).effects).toEqual([])
    expect(tell(UP, dialled('unknown', 'firewall')).doubt).toEqual({})
    const outlived: Member = doubted(UP, { ignoredFindings: ['refused'] })
    expect(tell(outlived, dialled('alive', 'firewall')).member).toEqual(outlived)
    const refused = tell(UP, dialled('refused', 'firewall'), CONNECTED)
    expect(refused.doubt).toEqual({ ...refusedSince(NOW), firewallCheckedAt: NOW })
    const { member } = tell(refused.member, { is: 'heardDirectly' }, CONNECTED)
    expect(tell(member, { is: 'connected' }, CONNECTED).effects).toEqual([])
  })

  test('behind a firewall is tried again after downPeriodMs, and a refusal counts again when it has opened', () => {
    const walled = (ms: number) =>
      doubted(UP, { firewallCheckedAt: NOW - ms, ignoredFindings: ['replaced', 'refused'] })
    const [soon, later] = [DOWN_MS - 1, DOWN_MS].map((ms) =>
      tell(walled(ms), { is: 'heardDirectly' }, CONNECTED),
    )
    expect([soon.outcome, later.outcome, later.doubt]).toEqual([
      'up:',
      'up: dial',
      { firewallCheckedAt: NOW },
    ])
    expect(tell(walled(1), dialled('refused', 'firewall')).doubt).toEqual({ firewallCheckedAt: NOW })
    expect(later.effects).toEqual([{ do: 'dial', mode: 'accepted', purpose: 'firewall' }])
    expect(tell(walled(1), dialled('unknown', 'firewall')).member).toEqual(walled(1))
    const { member, doubt } = tell(walled(1), dialled('alive', 'firewall'))
    expect([member.proof.ignoredFindings, doubt]).toEqual([['replaced'], {}])
  })
})

describe('a dial', () => {
  const timedOut = { timedOutAt: HEARD_AT }
  const hung = { ...timedOut, link: 'closed' } as const

  test.each([
    ['lost', 'refused', LOST, true],
    ['lost', 'replaced', LOST, true],
    [
      'lost, but lived on after a refusal',
      'refused',
      doubted(LOST, { ...LOST.proof, ignoredFindings: ['refused'] }),
      false,
    ],
    ['up', 'refused', UP, false],
    ['a neighbour that hung', 'refused', doubted(SUSPECTED, hung), true],
    ['the same, but not suspected', 'refused', doubted(UP, hung), false],
    ['the same, but only flooding', 'refused', doubted(FLOODING, hung), false],
    ['the same, but heard since', 'refused', heard(doubted(SUSPECTED, hung), NOW), false],
    ['the same, but never a neighbour', 'refused', doubted(SUSPECTED, timedOut), false],
    ['down', 'refused', DOWN, false],
    ['down', 'replaced', DOWN, true],
    ['down, after a timeout', 'refused', doubted(DOWN, timedOut), true],
    ['suspected and displaced', 'refused', doubted(SUSPECTED, { addressTakenAt: HEARD_AT }), true],
    ['the same, but heard since', 'refused', doubted(SUSPECTED, { addressTakenAt: HEARD_AT - 1 }), false],
  ] as const)('to a node that is %s finds %s', (_, found, member, isProof) => {
    expect(wasFoundDead(tell(member, dialled(found)).member)).toBe(isProof)
  })

  test('that proves nothing leaves a note, unless it tells nothing new', () => {
    const noted = doubted(DOWN, refusedSince(0))
    expect(tell(DOWN, dialled('unknown')).doubt).toEqual({ timedOutAt: NOW })
    expect(tell(DOWN, dialled('refused')).doubt).toEqual(refusedSince(NOW))
    expect(tell(noted, dialled('refused')).doubt).toEqual(doubtOf(noted))
    expect(tell(noted, dialled('replaced')).doubt.absence).toEqual({ found: 'replaced', since: NOW })
    expect(tell(doubted(DOWN, { ignoredFindings: ['refused'] }), dialled('refused')).doubt).toEqual({})
    expect(tell(LOST, dialled('refused'), CONNECTED).member).toEqual(LOST)
  })

  test.each([
    ['by every node of a small cluster', 7, {}, 'dead: down hint'],
    ['by a former neighbour in a large one', 8, { link: 'closed' }, 'dead: down hint'],
    ['by no other node of a large one', 8, {}, 'dead: down'],
  ] as const)('that proves a death is told %s', (_, up, doubt, outcome) => {
    const lost = doubted(UP, { lostAt: NOW, ...doubt })
    expect(tell(lost, dialled('refused'), counts({ up })).outcome).toBe(outcome)
  })

  test('that proves the death of a node that is down reports only that, and once', () => {
    expect(tell(DOWN, dialled('replaced')).effects).toEqual([
      { do: 'emit', event: 'dead', reason: 'replaced' },
    ])
    expect(tell(DEAD, dialled('replaced')).member.life).toEqual(DEAD.life)
  })

  test('that proves the death of a node that never was up challenges it, and shows nothing', () => {
    const { member, effects } = tell(doubted(JOINING, { lostAt: NOW }), dialled('refused'))
    expect([member.status, effects]).toEqual(['joining', [{ do: 'challenge' }]])
    expect(tell(member, { is: 'answered', askedAt: NOW, syncWith: undefined }).outcome).toBe(
      'returning: admit',
    )
  })
})

test('a claim of its place marks a node as displaced', () => {
  for (const is of ['addressTaken', 'addressAnnounced'] as const)
    expect(tell(UP, { is }).doubt.addressTakenAt).toBe(NOW)
  expect(tell(UP, { is: 'addressAnnounced' }).effects).toMatchObject([{ purpose: 'conflict' }])
})

test('if many nodes may be back, one request for beats replaces the dials', () => {
  const offer = (around: object) => tell(DOWN, { is: 'offered', via: 'c' }, around)
  expect(offer(counts({ silent: 8 })).effects).toEqual([{ do: 'dial', mode: 'queued', purpose: 'return' }])
  expect(offer(counts({ silent: 9 })).outcome).toBe('down: requestBeats')
  expect(offer({ requests: { isOpen: true } }).outcome).toBe('down: requestBeats')
  expect(offer({ ...counts({ silent: 9 }), ...CONNECTED }).outcome).toBe('down: dial')
})

test('a node that comes up ignores a further replacement, and is no former neighbour', () => {
  const admit = (member: Member) => tell(member, { is: 'admitted', downPeriodMs: 4_000 }).member
  expect(
    admit({ ...DOWN, life: { is: 'returning', reason: 'replaced', since: 0 } }).proof.ignoredFindings,
  ).toEqual(['replaced'])
  expect(admit(RETURNING)).toMatchObject({ proof: { ignoredFindings: [] }, downPeriodMs: 4_000 })
  expect([RETURNING, JOINING].map((member) => admit(doubted(member, { link: 'closed' })).proof.link)).toEqual(
    [undefined, 'closed'],
  )
})

test('a goodbye and a removal give their reason', () => {
  expect(tell(UP, { is: 'left', incarnation: 1 }).effects).toMatchObject([
    { reason: 'left' },
    { reason: 'left' },
  ])
  const { effects } = tell(DOWN, { is: 'removed', reason: 'disallowed' })
  expect(effects).toEqual([{ do: 'emit', event: 'purged', reason: 'disallowed' }])
})
