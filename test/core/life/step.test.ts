import { expect, test } from 'vitest'
import type { Effect, Evidence } from '../../../src/core/life/evidence.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { effort } from '../../support/effort.ts'
import { eventsOf, Table } from './table.ts'

const [PERIOD_MS, DOWN_MS, PURGE_MS] = [500, 10_000, 40_000]
const LIMITS = { downPeriodMs: DOWN_MS, permdownPeriodMs: PURGE_MS, maxNodes: 20 }
const FINDINGS = ['alive', 'refused', 'replaced', 'unknown'] as const
const SIGN = { incarnation: 1, beat: 1, promiseMs: 1_000, heardAt: 0, direct: false }

/** All that can happen to a node that keeps its connections and its place, and says nothing. */
const noise = (now: number): Evidence[] => [
  ...FINDINGS.map((found) => ({ is: 'dialled', found, purpose: 'transport' }) as const),
  ...FINDINGS.map((found) => ({ is: 'dialled', found, purpose: 'conflict' }) as const),
  ...(['reached', 'contradicted', 'admitted', 'hangingUp', 'flooding', 'withinLimits'] as const).map(
    (is) => ({ is }),
  ),
  { is: 'lived', at: now, via: 'c' },
  { is: 'dialled', found: 'refused', purpose: 'firewall' },
  { is: 'answersLate' },
  { is: 'hinted', kind: 'late' },
  { is: 'hinted', kind: 'silent' },
  { is: 'lastProbe', askedAt: now },
  { is: 'unanswered', askedAt: now },
  { is: 'offered', via: 'peer' },
  { is: 'delivered', via: 'peer' },
  { is: 'beat', sign: { ...SIGN, beat: 0, heardAt: now } },
]
const signs = (now: number): Evidence[] => [
  { is: 'heardDirectly' },
  { is: 'connected' },
  ...[true, false].map(
    (direct) => ({ is: 'beat', sign: { ...SIGN, beat: now, heardAt: now, direct } }) as const,
  ),
]
const LOSSES: Evidence[] = [
  { is: 'disconnected', hasTimedOut: false },
  { is: 'disconnected', hasTimedOut: true },
  { is: 'hinted', kind: 'lost' },
  { is: 'markedDead' },
  { is: 'atOurAddress' },
  { is: 'addressTaken' },
  { is: 'addressAnnounced' },
]

/** Members that get random evidence. Their effects have any result, in any order and after any time. */
class Run {
  readonly table = new Table(LIMITS)
  readonly events: { event: string; at: number; silentMs: number }[] = []
  readonly states = new Set<string>()
  readonly #random: SeededRandom
  readonly #results = new Map<string, Evidence[]>()
  now = 0

  constructor(seed: number, nodes = ['b']) {
    this.#random = new SeededRandom(seed)
    for (const node of nodes) {
      this.table.receiveSign(node, SIGN, 0)
      this.table.markUp(node, { incarnation: 1, version: 0 }, 0)
      this.#results.set(node, [])
    }
  }

  pass(ms: number, choices: (now: number, node: string) => Evidence[]): void {
    for (const until = this.now + ms; this.now < until;) {
      this.now += PERIOD_MS
      for (const [node, results] of this.#results) {
        const all = choices(this.now, node)
        for (let count = this.#below(4); count > 0; count--) this.#tell(node, all[this.#below(all.length)]!)
        for (const result of results.splice(this.#below(results.length + 1), 1)) this.#tell(node, result)
        this.#tell(node, { is: 'time' })
      }
    }
  }

  #below(count: number): number {
    return Math.floor(this.#random.next() * count)
  }

  #tell(node: string, evidence: Evidence): void {
    const isNeighbour = this.#below(8) === 0
    const hintedAt = this.now - this.#below(3)
    const step = this.table.tell(node, evidence, this.now, {
      isNeighbour: () => isNeighbour,
      held: () => ({ incarnation: 1, version: 0 }),
      hints: { ...this.table.around.hints, lastAt: () => hintedAt },
    })
    if (step === undefined) return
    // A later step that changed its argument would throw.
    for (const part of [step.member, step.member.life, step.member.doubt, step.member.proof])
      Object.freeze(part)
    this.states.add(step.member.life.is).add(step.member.doubt.search?.is ?? 'up')
    const silentMs = this.now - step.was.lastBeat.heardAt
    for (const event of eventsOf(step)) this.events.push({ event, at: this.now, silentMs })
    this.#results.get(node)!.push(...step.effects.flatMap((effect) => this.#resultOf(effect) ?? []))
  }

  #resultOf(effect: Effect): Evidence | undefined {
    if (effect.do === 'dial' && effect.purpose !== 'firewall')
      return { is: 'dialled', found: FINDINGS[this.#below(4)]!, purpose: effect.purpose }
    if (effect.do === 'ping')
      return { is: 'pinged', isReached: this.#below(3) === 0, purpose: effect.purpose }
    if (effect.do === 'pingThrough') return this.#below(2) === 0 ? effect.answer : { is: 'notReached' }
    if (effect.do === 'wait') return effect.next
    return effect.do === 'admit' ? { is: 'admitted' } : undefined
  }
}

const FIRST_SEED = 1_000 * Number(process.env['ROLLCALL_TEST_SEED'] ?? 0)
const SEEDS = Array.from({ length: effort(300, 100) }, (_, index) => FIRST_SEED + index)

test('a node that keeps its connections is down and purged only by silence, and in time, whatever dials find', () => {
  for (const seed of SEEDS) {
    const run = new Run(seed)
    run.pass(2 * DOWN_MS, (now) => [...noise(now), ...signs(now)])
    run.pass(PURGE_MS + PERIOD_MS, noise)
    const silences = (name: string) =>
      new Set(
        run.events
          .filter(({ event }) => event === name)
          .map(({ silentMs }) => Math.ceil(silentMs / PERIOD_MS - 1e-9) * PERIOD_MS),
      )
    expect([...silences('down'), ...silences('purged')], `seed ${seed}`).toEqual([
      DOWN_MS + PERIOD_MS,
      PURGE_MS + PERIOD_MS,
    ])
  }
})

test('after any evidence, the events are in order, silence ends the node in time, and nothing of it stays', () => {
  const states = new Set<string>()
  for (const seed of SEEDS) {
    const run = new Run(seed)
    run.pass(3 * DOWN_MS, (now) => [...noise(now), ...signs(now), ...LOSSES])
    run.pass(DOWN_MS + PERIOD_MS, (now) => [...noise(now), ...LOSSES])
    expect(run.table.upCount, `seed ${seed}`).toBe(0)
    run.pass(PURGE_MS - DOWN_MS, (now) => [...noise(now), ...LOSSES])
    expect(['up', ...run.events.map(({ event }) => event)].join(' '), `seed ${seed}`).toMatch(
      /^(up (suspected recovered )*(suspected )?down (dead )?)+purged$/,
    )
    expect(Object.values(run.table.counts), `seed ${seed}`).toEqual([0, 0, 0, 0, 0, 0])
    for (const state of run.states) states.add(state)
  }
  expect([...states].sort().join(' ')).toBe(
    'calling dead dialling down gone listening pausing pinging returning suspected up',
  )
})

test('isolation counts the nodes that may still live, however many crashed or vanished before', () => {
  for (const seed of SEEDS.slice(0, 48)) {
    const named = (name: string, length: number) => Array.from({ length }, (_, index) => `${name} ${index}`)
    const [crashed, living] = [named('crashed', seed % 4), named('living', 1 + (seed % 3))]
    const run = new Run(seed, [...crashed, ...living, ...named('vanished', (seed >> 2) % 4)])
    run.pass(2 * DOWN_MS, (now, node) => (node.startsWith('vanished') ? noise(now) : signs(now)))
    for (const node of crashed) run.table.markDead(node, 'refused', run.now)
    run.pass(DOWN_MS + PERIOD_MS, () => [{ is: 'hangingUp' }])
    expect(run.table.countSilent(run.now), `seed ${seed}`).toEqual({
      known: living.length,
      silent: living.length,
    })
  }
})

test('claims about the place of a node dial it once in 5 s', () => {
  const { table } = new Run(1)
  const effects = [0, 4_999, 5_000].map((now) => table.tell('b', { is: 'addressAnnounced' }, now)?.effects)
  expect(effects).toMatchObject([[{ do: 'dial' }], [], [{ do: 'dial' }]])
})
