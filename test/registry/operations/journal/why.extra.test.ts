import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Explanation, LookupOptions } from '../../../../src/registry/api/lookups.ts'
import type { RegistrationHandle } from '../../../../src/registry/registration/handle.ts'
import type { Registry } from '../../../../src/registry/registry.ts'
import { INSTANCE_STATES } from '../../../../src/registry/api/types.ts'
import { cluster, SimulatedNetwork, type SimNode } from '../../../../src/testing/index.ts'
import type { Three, Two } from '../../../cluster/scenario.ts'
import { effort } from '../../../support/effort.ts'

const BILLING = { name: 'Billing', version: '2.1.0' }
const NAMES = ['Billing', 'Billing', 'Mail']
const VERSIONS = ['1.0.0', '2.0.0', '2.0.0', '2.0.0']

const QUERIES: readonly (readonly [string, string | undefined, LookupOptions])[] = [
  ['Billing', undefined, {}],
  ['Billing', '1.0.0', {}],
  ['Billing', undefined, { zone: 'east', versions: 'all', balance: 'round-robin' }],
  ['Billing', undefined, { stale: 'keep-last', maxStaleMs: 9_000 }],
  ['Mail', undefined, { stale: 'keep-last', maxStaleMs: 30_000 }],
]

const TERMS = { reason: 'test', forMs: 12_000, scope: 'node' } as const
const LEVERS = [
  { kind: 'out-of-service', node: 'b' },
  { kind: 'out-of-service', service: 'Billing', version: '2.0.0' },
  { kind: 'add-instance', service: 'Billing', version: '2.0.0', address: 'db:1' },
  { kind: 'shift', zone: 'east', percent: 0 },
  { kind: 'limit-removal', service: 'Billing', maxShare: 0, windowMs: 5_000 },
] as const

interface World {
  readonly net: SimulatedNetwork
  readonly observer: Registry
  readonly node: SimNode
  readonly handles: RegistrationHandle[]
  /** A random number for the choices of the action. */
  readonly n: number
}

const pick = <T>(items: readonly T[], n: number): T | undefined => items[n % items.length]

function register({ node, handles, n }: World): void {
  if (!node.alive) return
  const spec = {
    name: pick(NAMES, n)!,
    version: pick(VERSIONS, n >> 2)!,
    zone: pick(['east', 'west'], n >> 4),
  }
  handles.push(node.registry.register(spec))
}

const activeHandle = ({ handles, n }: World): RegistrationHandle | undefined =>
  pick(
    handles.filter(({ active }) => active),
    n,
  )

const ACTIONS = {
  register,
  setState: (world) => activeHandle(world)?.update({ state: pick(INSTANCE_STATES, world.n >> 3) }),
  unready: (world) => activeHandle(world)?.update({ state: 'unready' }),
  unregister: (world) => activeHandle(world)?.unregister(),
  cut: ({ net, node }) => net.isolate(node),
  heal: ({ net }) => net.heal(),
  crash: ({ node }) => (node.alive ? node.crash() : undefined),
  restart: ({ node, n }) => node.restart({ sameIdentity: n % 2 === 0 }),
  failCall: ({ observer }) => observer.acquire('Billing').report('error'),
  freeze: ({ observer }) => observer.freeze(),
  unfreeze: ({ observer }) => observer.unfreeze(),
  authorize: ({ observer, n }) =>
    observer.reload({
      authorize: (_, { zone }) => (n % 3 === 0 ? { zone: 'east' } : n % 3 === 1 || zone === 'east'),
    }),
  pull: ({ observer, n }) => observer.levers.pull({ ...pick(LEVERS, n)!, ...TERMS }),
  wait: () => undefined,
} satisfies Record<string, (world: World) => unknown>

const scenarios = fc.record({
  seed: fc.nat(),
  maxJournalBytes: fc.constantFrom(4_000_000, 4_000_000, 12_000),
  moves: fc.array(
    fc.record({
      action: fc.constantFrom(
        ...(Object.keys(ACTIONS) as (keyof typeof ACTIONS)[]),
        'unfreeze',
        'heal',
        'pull',
        'cut',
      ),
      n: fc.noBias(fc.nat(1_023)),
      pauseMs: fc.constantFrom(2, 100, 2_500, 4_000, 8_000),
    }),
    { minLength: 15, maxLength: 30 },
  ),
})

/** The reasons for visible instances. During a freeze, `explain` reads hidden ones from a tracker that has moved on. */
const reasonsOf = (explanations: readonly Explanation[]): string[] =>
  explanations
    .filter(({ reason }) => !['down', 'stale', 'unauthorized'].includes(reason))
    .map(({ instance, reason, text }) => `${instance?.id} ${reason} ${text}`)
    .sort()

/** Asks as a caller does. Each query takes turns, so 30 lookups return every instance that gets calls. */
function observe(registry: Registry, [name, requirement, options]: (typeof QUERIES)[number]) {
  const results = Array.from({ length: 30 }, () => registry.lookup(name, requirement, options))
  const returned = new Map(
    results.flatMap((result) => (result.ok ? [[result.service.id, result.service]] : [])),
  )
  const reasons = reasonsOf(registry.explain(name, requirement, options))
  return { returned, reasons, degraded: registry.degraded }
}

test('why tells what lookups really returned at each moment, or that it does not know', async () => {
  const covered = new Set<string>()
  const property = fc.property(scenarios, async ({ seed, maxJournalBytes, moves }) => {
    using net = new SimulatedNetwork({ seed })
    const options = { downPeriodMs: 9_000, permdownPeriodMs: 30_000, flapLimit: 1, outlierErrors: 1 }
    const [first, ...others] = await cluster(4, { net, flush: 'eager', maxJournalBytes, ...options })
    const { registry: observer, clock } = first!
    const handles: RegistrationHandle[] = []
    const worldOf = (n: number): World => ({ net, observer, node: pick(others, n >> 6)!, handles, n })
    for (let n = 0; n < 5; n++) register(worldOf((seed % 1_024) + 77 * n))
    const moments = []
    for (const { action, n, pauseMs } of moves) {
      await ACTIONS[action](worldOf(n))
      await net.run(pauseMs)
      moments.push({ at: clock.wallNow(), seen: QUERIES.map((query) => observe(observer, query)) })
      await net.run(1)
    }
    for (const { at, seen } of moments) {
      for (const [place, [name, requirement, lookup]] of QUERIES.entries()) {
        const { known, knownSince, explanations, degraded } = observer.why(name, requirement, {
          ...lookup,
          at,
        })
        covered.add(known ? 'known' : 'unknown')
        if (maxJournalBytes > 12_000) expect(known).toBe(true)
        // Stale instances depend on what happened before the moment.
        const isCut = maxJournalBytes === 12_000 && lookup.stale !== undefined
        if (!known || (isCut && (degraded || at - knownSince <= (lookup.maxStaleMs ?? 0)))) continue
        const returned = explanations.filter((each) => each.returned)
        const byId = new Map(returned.map(({ instance }) => [instance?.id, instance]))
        expect({ returned: byId, reasons: reasonsOf(explanations), degraded }).toEqual(seen[place])
        for (const { reason } of explanations) covered.add(reason)
      }
    }
  })
  await fc.assert(property, { numRuns: effort(120, 60) })
  const wanted = [
    'unknown',
    'returned',
    'stale',
    'version',
    'state',
    'older',
    'outlier',
    'zone',
    'suspected',
    'out-of-service',
    'shift',
    'down',
  ]
  expect([...covered]).toEqual(expect.arrayContaining(wanted))
})

test('why names the instances of nodes that were down, with the verdicts before and the changes since', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a, b, c] = (await cluster(3, { net, flush: 'eager' })) as Three
  b.registry.register(BILLING)
  c.registry.register({ name: 'Mail', version: '1.0.0' })
  await net.run(1_000)
  net.isolate(b)
  await net.run(40_000)
  const at = a.clock.wallNow()
  const { revision } = a.registry.history().at(-1)!
  await net.run(1)
  c.crash()
  net.heal()
  await net.run(60_000)
  const past = a.registry.why('Billing', '2.0.0', { at })
  expect(past).toMatchObject({
    known: true,
    revision,
    omitted: 0,
    explanations: [{ reason: 'down', node: b.id }],
  })
  expect(past.text).toBe(
    `At ${new Date(at).toISOString()}, lookups of Billing 2.0.0 returned 0 of 1 instance`,
  )
  expect(past.before.slice(-3).map(({ kind }) => kind)).toEqual([
    'node_suspected',
    'service_down',
    'node_down',
  ])
  expect(past.changes.map(({ text }) => text)).toEqual(['b is up', 'Billing 2.1.0 on b appeared as ready'])
})

test('an instance of a node that was purged is no longer listed', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a, b] = (await cluster(2, { net, flush: 'eager' })) as Two
  b.registry.register(BILLING)
  await net.run(1_000)
  await net.settle(b.close())
  await net.run(1_000)
  expect(a.registry.why('Billing')).toMatchObject({ known: true, explanations: [], changes: [] })
})

test('a moment before the start of the node is not known, and one in the future is refused', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const start = net.clock.wallNow()
  const [a] = (await cluster(2, { net })) as Two
  const billing = a.registry.register(BILLING)
  for (let n = 0; n < 1_004; n++) billing.update({ weight: n })
  const past = a.registry.why('Billing', undefined, { at: start - 1 })
  expect(past).toMatchObject({ known: false, knownSince: start, explanations: [], omitted: 5 })
  expect(past.changes[0]?.kind).toBe('service_up')
  expect(() => a.registry.why('Billing', undefined, { at: a.clock.wallNow() + 1 })).toThrow('future')
  expect(() => a.registry.why('Billing', undefined, { at: Number.NaN })).toThrow('must be a time')
})

test('a stale instance does not age during a freeze', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [{ registry, clock }] = (await cluster(2, { net, stale: 'keep-last', maxStaleMs: 5_000 })) as Two
  registry.register(BILLING).update({ state: 'unready' })
  registry.freeze()
  await net.run(10_000)
  const at = clock.wallNow()
  expect(registry.lookup('Billing')).toMatchObject({ ok: true, stale: true })
  await net.run(1)
  registry.unfreeze()
  expect(registry.why('Billing', undefined, { at }).explanations).toMatchObject([{ reason: 'stale' }])
  expect(registry.why('Billing').explanations).toMatchObject([{ reason: 'state' }])
})
