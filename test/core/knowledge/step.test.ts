import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { awaitsFirstSync, outcomeFor, type Need } from '../../../src/core/knowledge/needs.ts'
import type {
  Effect,
  Event,
  Knowledge,
  Seed,
  Surroundings,
  Synced,
} from '../../../src/core/knowledge/state.ts'
import { deadlinesOf, firstKnowledge, step } from '../../../src/core/knowledge/step.ts'
import { effort } from '../../support/effort.ts'

/*
 * | from        | to          | when                                                                                  |
 * | ----------- | ----------- | ------------------------------------------------------------------------------------- |
 * | `searching` | `alone`     | there is no seed, and no saved peer answers                                           |
 * | `searching` | `syncing`   | another node is up                                                                    |
 * | `alone`     | `informed`  | another node is heard                                                                 |
 * | `syncing`   | `counting`  | readers see the nodes that the first syncs have named, or 30 s have passed            |
 * | `counting`  | `informed`  | enough seeds accept it. A transport that counts no seeds skips `counting`             |
 * | any         | and behind  | a tick is late by more than 1 s and a period, until a sync with a node that is not    |
 * | any         | and cut off | more than half of the nodes fall silent together, until they return or are purged     |
 */
const NEXT = {
  searching: ['searching', 'alone', 'syncing', 'counting', 'informed'],
  alone: ['alone', 'informed'],
  syncing: ['syncing', 'counting', 'informed'],
  counting: ['counting', 'informed'],
  informed: ['informed'],
}
const NEEDS = 'ready serving handler lookups caughtUp calls feeds presence status offline pubsub job'.split(
  ' ',
)
const DOWN_MS = 30_000

const node = fc.constantFrom('a', 'b', 'c')
const member = fc
  .tuple(node, fc.constantFrom('joining', 'up', 'returning', 'down'), fc.boolean())
  .map(([id, is, isSilent]) => ({
    node: id,
    status: is === 'returning' ? 'down' : is,
    life: { is },
    doubt: { tooSilentAt: isSilent ? 0 : undefined },
  }))
const seed = fc.constantFrom(
  { isOwn: true },
  { isOwn: false, isPending: true },
  { isOwn: false, lastFailure: 'another secret' },
  { isOwn: false, lastFailure: 'refused', found: 'nothing' },
  { isOwn: false, lastFailure: 'only this node', found: 'self' },
)
const FLAGS = ['hasUntriedPeers', 'isDialling', 'isFetching', 'hasMetPausedPeer', 'isCutOff', 'isFull']
const SETS = ['neighbours', 'lacksWritesOf', 'exceedsLimit', 'hasHeadsOf']
const change = fc.oneof(
  fc.record({ members: fc.uniqueArray(member, { selector: (each) => each.node }) }),
  fc.record({ seeds: fc.array(seed, { maxLength: 2 }) }),
  ...FLAGS.map((name) => fc.record({ [name]: fc.boolean() })),
  ...SETS.map((name) => fc.record({ [name]: fc.uniqueArray(node) })),
)
const event = fc.oneof(
  { weight: 8, arbitrary: fc.constantFrom({ is: 'changed' }, { is: 'accepted' }) },
  { weight: 3, arbitrary: fc.constantFrom(60, 1_600, 20_000).map((lateMs) => ({ is: 'late', lateMs })) },
  {
    weight: 6,
    arbitrary: fc.record({
      is: fc.constant('synced'),
      peer: node,
      tookMs: fc.constantFrom(0, 3_000),
      says: fc.record({
        isBehind: fc.boolean(),
        hasJoined: fc.boolean(),
        newForMs: fc.constantFrom(0, 4e3, 4e9),
      }),
    }),
  },
  { weight: 1, arbitrary: fc.constantFrom({ is: 'closing' }, { is: 'stopped' }) },
)
const story = fc.array(fc.record({ change, event, ms: fc.constantFrom(0, 0, 100, 2_000, 6_000, 31_000) }), {
  maxLength: 40,
  size: 'max',
})

function surroundings(world: Record<string, unknown>, countsSeeds: boolean): Surroundings {
  const listOf = (name: string) => (world[name] ?? []) as unknown[]
  return {
    limits: { broadcastPeriodMs: 1_500, downPeriodMs: DOWN_MS },
    countsSeeds,
    ...Object.fromEntries(FLAGS.map((name) => [name, () => world[name] ?? false])),
    ...Object.fromEntries(SETS.map((name) => [name, (id: string) => listOf(name).includes(id)])),
    ...Object.fromEntries(['members', 'seeds', 'neighbours'].map((name) => [name, () => listOf(name)])),
  } as Surroundings
}

const answersOf = (known: Knowledge) => NEEDS.map((need) => outcomeFor(need as Need, known))
const howOf = ({ start }: Knowledge) => ('how' in start ? start.how : undefined)

interface Played {
  was: Knowledge
  next: Knowledge
  effects: readonly Effect[]
  event: { is: string; lateMs?: number; says?: Synced['says'] }
  around: Surroundings
  now: number
}

async function play(check: (played: Played) => void) {
  const reached = new Set()
  const run = (
    steps: { change: object; event: { is: string; tookMs?: number }; ms: number }[],
    seeds: Partial<Seed>[],
    countsSeeds: boolean,
  ) => {
    const world = { seeds, isDialling: seeds.some(({ isOwn }) => isOwn === false) }
    const around = surroundings(world, countsSeeds)
    let [was, now] = [firstKnowledge(0), 0]
    for (const each of steps) {
      Object.assign(world, each.change)
      now += each.ms
      const taken = { ...each.event, startedAt: now - (each.event.tookMs ?? 0) }
      const { next, effects } = step(Object.freeze(was), taken as Event, now, around)
      check({ was, next, effects, event: taken, around, now })
      reached.add(`${next.start.is} ${howOf(next) ?? ''}`.trim())
      was = next
    }
  }
  await fc.assert(fc.property(story, fc.array(seed, { maxLength: 2 }), fc.boolean(), run), {
    numRuns: effort(3_000, 300),
  })
  return reached
}

test('a start only moves forward, and reaches every state', async () => {
  const reached = await play(({ was, next, effects }) => {
    expect(NEXT[was.start.is]).toContain(next.start.is)
    const begins = next.start.is === 'counting' && was.start.is !== 'counting'
    expect(effects.filter((effect) => effect.do === 'countSeeds')).toHaveLength(Number(begins))
    if (effects.some((effect) => effect.do === 'warn')) expect(howOf(next)).toBe('timed-out')
    if (howOf(was) === 'timed-out') expect(howOf(next)).toBe('timed-out')
    if (was.firstSyncAt !== undefined) expect(next.firstSyncAt).toBe(was.firstSyncAt)
    if (was.life === 'stopped') expect([next, effects]).toEqual([was, []])
  })
  for (const state of ['searching', 'alone', 'syncing proven']) expect(reached).toContain(state)
  for (const is of ['counting', 'informed'])
    for (const how of ['proven', 'timed-out']) expect(reached).toContain(`${is} ${how}`)
})

test('only a guess is taken back, and a node never reports itself as ready on one', () =>
  play(({ was, next }) => {
    expect(['proven', 'timed-out', undefined]).toContain(outcomeFor('ready', next))
    if (next.isCutOff || next.life !== 'open') expect(outcomeFor('ready', next)).toBeUndefined()
    if (outcomeFor('serving', next) === 'assumed')
      expect([next.isSeed, next.hasNeighbours, next.now >= 10_000]).toEqual([true, false, true])
    if (['proven', 'timed-out'].includes(outcomeFor('lookups', was)))
      expect(outcomeFor('lookups', next)).toBeDefined()
  }))

test('each pause is counted, and each wait has an end', () =>
  play(({ was, next, event: { is, lateMs = 0 }, now }) => {
    if (was.life === 'stopped' || is === 'stopped') return
    expect(next.pauses - was.pauses).toBe(Number(lateMs > 1_500))
    expect(next.longPauses - was.longPauses).toBe(Number(lateMs >= DOWN_MS / 2))
    expect(now - (next.pause?.endedAt ?? now)).toBeLessThan(DOWN_MS)
    expect(now - (next.start.is === 'syncing' ? next.start.since : now)).toBeLessThan(30_000)
    expect(next.newUntil ?? now).toBeLessThanOrEqual(now + 5_000)
    if (next.life !== 'open') expect(outcomeFor('calls', next)).toBe('timed-out')
    else if (next.pause)
      expect([outcomeFor('caughtUp', next), outcomeFor('calls', next)]).toEqual([undefined, undefined])
    if (now >= 5_000)
      for (const need of ['presence', 'status'] as const) expect(outcomeFor(need, next)).toBeDefined()
  }))

test('without an event, nothing changes before the next deadline, so no timer needs to poll', () =>
  play(({ next, around, now }) => {
    const until = Math.min(now + 1e6, ...deadlinesOf(next, around).filter((time) => time > now))
    const later = step(next, { is: 'changed' }, until - 1, around)
    expect([later.next.start.is, answersOf(later.next), later.effects]).toEqual([
      next.start.is,
      answersOf(next),
      [],
    ])
  }))

test('a stop, the acceptance of the seeds and the first whole sync each show at once', () =>
  play(({ was, next, event: { is, says }, around, now }) => {
    if (was.life === 'stopped') return
    expect(next.life).toBe(is === 'stopped' || is === 'closing' ? is : was.life)
    expect(deadlinesOf(next, around).length === 0).toBe(is === 'stopped')
    if (is === 'stopped') return
    if (was.start.is === 'counting') expect(next.start.is).toBe(is === 'accepted' ? 'informed' : 'counting')
    const isWhole = is === 'synced' && !around.isFetching()
    expect(next.firstSyncAt).toBe(was.firstSyncAt ?? (isWhole ? now : undefined))
    expect(next.hasInformedPeer).toBe(
      was.hasInformedPeer || (was.firstSyncAt === undefined && says?.hasJoined === true),
    )
    const offered = now + Math.min(says?.newForMs ?? 0, 5_000)
    if (isWhole && was.newUntil === undefined) expect(next.newUntil).toBe(offered)
    if (was.newUntil !== undefined)
      expect(next.newUntil).toBe(
        Math.min(was.newUntil, isWhole && says?.hasJoined === true ? offered : Infinity),
      )
  }))

test('the replica counts as whole from the end of the last gap', () =>
  play(({ was, next, around, now }) => {
    if (next.life === 'stopped') return
    const mustJoin = awaitsFirstSync(next) && (next.hasSeeds || was.wholeSince === undefined)
    const hasGap = around.isCutOff() || around.isFull() || mustJoin
    expect(next.wholeSince).toBe(hasGap ? undefined : (was.wholeSince ?? now))
  }))
