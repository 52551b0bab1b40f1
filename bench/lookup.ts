import { do_not_optimize, measure as time } from 'mitata'
import type { Entry } from '../src/core/frame.ts'
import type { Json } from '../src/core/json.ts'
import { CallTracker } from '../src/registry/balance/call-tracker.ts'
import { SERVICE_TOPIC } from '../src/registry/definition/instance.ts'
import { REGISTRY_DEFAULTS } from '../src/registry/options.ts'
import { Requirements } from '../src/registry/versions/requirement.ts'
import { newLookupCounts } from '../src/registry/lookup/lookup-counts.ts'
import { SelectorPool } from '../src/registry/lookup/selector-pool.ts'
import type { ServiceIndex } from '../src/registry/state/service-index.ts'
import { systemClock, systemRandom } from '../src/base/time/system.ts'
import { collectGarbage, emptyIndex, join } from './services.ts'

// Measures time and memory of successful lookups, for 1,000 services with 1, 10 and 100 instances.

const SERVICES = 1_000
const VERSIONS = ['1.4.0', '2.0.3', '2.1.0', '3.0.0-rc.1']
const REQUIREMENT = '~> 2.0'
const CALLS = 2_000_000
const ROUNDS = 7

const entry = (service: number, instance: number): Entry<Json> => ({
  node: `node-${instance}`,
  incarnation: 1,
  ref: service + 1,
  version: service + 1,
  topic: SERVICE_TOPIC,
  key: `service-${service}`,
  meta: {
    version: VERSIONS[instance % VERSIONS.length] ?? '2.1.0',
    address: `host-${instance}:4000`,
    functions: { 'get/1': { timeoutMs: 500, retry: { limit: 1, afterMs: 10 } } },
    zone: 'north',
    capabilities: { write: 'ready' },
    since: 1_700_000_000_000,
  },
})

/** Builds an index. Each service has `instances` instances per version, and only one version matches. */
function build(instances: number): { readonly index: ServiceIndex; readonly pool: SelectorPool } {
  const index = emptyIndex()
  for (let instance = 0; instance < instances * VERSIONS.length; instance++) {
    const joins = Array.from({ length: SERVICES }, (_, service) => entry(service, instance))
    join(index, `node-${instance}`, joins)
  }
  const queries = { ...REGISTRY_DEFAULTS, requirements: new Requirements('semver') }
  const calls = new CallTracker({ clock: systemClock, rules: REGISTRY_DEFAULTS, changed: () => undefined })
  return { index, pool: new SelectorPool(index, queries, systemRandom, calls, newLookupCounts()) }
}

interface Figures {
  readonly ns: number
  readonly bytes: number
}

async function measure(call: (i: number) => { readonly ok: boolean }): Promise<Figures> {
  let turn = 0
  const { p50 } = await time(() => do_not_optimize(call(turn++)))
  return { ns: p50, bytes: allocatedBytes(call) }
}

/** Returns the bytes that a call allocates: the minimum of several rounds. */
function allocatedBytes(call: (i: number) => { readonly ok: boolean }): number {
  let bytes = Infinity
  for (let round = 0; round < ROUNDS; round++) {
    collectGarbage()
    const heap = process.memoryUsage().heapUsed
    let hits = 0
    for (let i = 0; i < CALLS; i++) if (call(i).ok) hits++
    bytes = Math.min(bytes, Math.max(0, process.memoryUsage().heapUsed - heap) / CALLS)
    if (hits !== CALLS) throw new Error(`${CALLS - hits} of ${CALLS} lookups found no instance`)
  }
  return bytes
}

/** Checks that lookups return every matching instance and no other. */
function check(name: string, instances: number, next: () => ReturnType<SelectorPool['lookup']>): void {
  const seen = new Set<string>()
  for (let i = 0; i < instances; i++) {
    const result = next()
    if (!result.ok || result.service.name !== name || result.service.version !== '2.1.0') {
      throw new Error(`wrong result for ${name}: ${JSON.stringify(result)}`)
    }
    seen.add(result.service.id)
  }
  if (seen.size !== instances)
    throw new Error(`${name}: lookups returned only ${seen.size} of ${instances} instances`)
}

const table: Record<string, string | number>[] = []
const row = (what: string, instances: number, { ns, bytes }: Figures): void => {
  table.push({ what, instances, 'ns/op': Number(ns.toFixed(1)), 'bytes/op': Number(bytes.toFixed(3)) })
}

for (const instances of [1, 10, 100]) {
  const { pool } = build(instances)
  const names = Array.from({ length: SERVICES }, (_, service) => `service-${service}`)
  const selectors = names.map((name) => pool.select(name, REQUIREMENT, undefined))
  const options = { state: 'ready', function: 'get/1', zone: 'north', capability: 'write' } as const
  for (const [at, name] of names.entries()) {
    check(name, instances, () => pool.lookup(name, REQUIREMENT, undefined))
    check(name, instances, () => pool.lookup(name, REQUIREMENT, options))
    check(name, instances, () => selectors[at]?.next() ?? { ok: false, error: 'noservice', degraded: false })
  }
  // The fastest possible lookup: round-robin over one array per service. Its time is mostly memory access.
  const lists = selectors.map((selector) => Array.from({ length: instances }, () => selector.next()))
  const turns = new Uint32Array(SERVICES)
  const baseline = (i: number): { readonly ok: boolean } => {
    const service = i % SERVICES
    const turn = turns[service] ?? 0
    turns[service] = turn + 1 < instances ? turn + 1 : 0
    return lists[service]?.[turn] ?? { ok: false }
  }
  const nameAt = (i: number): string => names[i % SERVICES] ?? ''
  const [first] = selectors
  if (first === undefined) throw new Error('no selector')
  row(
    'lookup(name, requirement)',
    instances,
    await measure((i) => pool.lookup(nameAt(i), REQUIREMENT, undefined)),
  )
  row(
    'lookup by state, function, zone and capability',
    instances,
    await measure((i) => pool.lookup(nameAt(i), REQUIREMENT, options)),
  )
  row('baseline: round-robin over 1,000 arrays', instances, await measure(baseline))
  row('next() of 1,000 selectors', instances, await measure((i) => (selectors[i % SERVICES] ?? first).next()))
  row('next() of one selector', instances, await measure(() => first.next()))
}
console.table(table)
