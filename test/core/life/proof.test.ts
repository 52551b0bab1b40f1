import { describe, expect, test } from 'vitest'
import type { Member } from '../../../src/core/life/member.ts'
import { doubted, FLOODING, heard, NOW, PROBE_MS, SUSPECTED, tell, TIMEOUT_MS, UP } from './cases.ts'

describe('the port of a former neighbour', () => {
  const CHECK = { do: 'dial', mode: 'port', purpose: 'suspicion' }
  const timeFor = (member: Member, fields = {}, stretch = 1) =>
    tell(doubted(member, { link: 'closed', ...fields }), { is: 'time' }, { load: { stretch } })

  test('is checked only while the node is suspected of not answering', () => {
    const effects = [
      timeFor(SUSPECTED),
      timeFor(UP),
      timeFor(FLOODING),
      timeFor(SUSPECTED, { link: undefined }),
    ]
    expect(effects.map((each) => each.effects)).toEqual([[CHECK], [], [], []])
    expect(effects[0]!.doubt.portCheckedAt).toBe(NOW)
  })

  test.each([1, 2])('is checked once in three probe periods, times a stretch of %i', (stretch) => {
    const after = (ms: number) => timeFor(SUSPECTED, { portCheckedAt: NOW - ms }, stretch).effects
    expect([3 * PROBE_MS * stretch - 1, 3 * PROBE_MS * stretch].map(after)).toEqual([[], [CHECK]])
  })

  test('begins no search, and proves the death when it begins to refuse', () => {
    const dialled = (member: Member, found: 'unknown' | 'refused') =>
      tell(member, { is: 'dialled', found, purpose: 'suspicion' })
    const hung = dialled(doubted(SUSPECTED, { link: 'closed' }), 'unknown')
    const killed = dialled(hung.member, 'refused')
    expect([hung.outcome, killed.outcome]).toEqual(['suspected:', 'dead: down hint'])
    expect(killed.doubt.absence).toEqual({ found: 'refused', since: NOW })
  })
})

test.each(['late', 'silent'] as const)(
  'a dial after a %s hint leads to a search, unless the node was heard meanwhile',
  (kind) => {
    const hinted = doubted(UP, { checkedAt: { [kind]: NOW - 1_000 } })
    const causeIfHeard = (ms: number) =>
      tell(heard(hinted, NOW - 1_000 + ms), { is: 'dialled', found: 'unknown', purpose: kind }).doubt.search
        ?.cause
    expect([TIMEOUT_MS, TIMEOUT_MS + 1].map(causeIfHeard)).toEqual([kind, undefined])
  },
)

test('the goodbye of an earlier incarnation ends nothing', () => {
  const after = (incarnation: number) => tell(UP, { is: 'left', incarnation })
  expect([after(0).outcome, after(2).outcome]).toEqual(['up:', 'gone: down purged'])
  expect(after(2).member.lastBeat.incarnation).toBe(2)
})
