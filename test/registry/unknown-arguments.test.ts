import { onTestFinished, describe, expect, test } from 'vitest'
import { createRegistry, createTracker } from '../../src/node/create.ts'
import { RollcallError } from '../../src/base/errors.ts'
import { AcquiredPick } from '../../src/registry/balance/pick.ts'
import { CachedResolver } from '../../src/registry/lookup/cached-resolver.ts'
import { Selector } from '../../src/registry/lookup/selector.ts'
import { RegistrationHandle } from '../../src/registry/registration/handle.ts'
import { Registry } from '../../src/registry/registry.ts'
import { Watch } from '../../src/registry/watch/watch.ts'
import { Lease, Monitor } from '../../src/tracker/monitors/monitor.ts'
import { Tracker } from '../../src/tracker/tracker.ts'
import { MemoryNetwork } from '../../src/testing/memory/network.ts'
import { memoryTransport } from '../../src/testing/memory/transport.ts'

const S = { name: 'S', version: '1.0.0' }

async function open() {
  const registry = await createRegistry({ transport: memoryTransport(new MemoryNetwork()) })
  onTestFinished(() => registry.close())
  const monitor = new Monitor()
  registry.tracker.track(monitor, 'topic', 'key', 1)
  return {
    registry,
    tracker: registry.tracker,
    monitor,
    lease: Monitor.lease(60_000),
    handle: registry.register(S, { lease: 60_000 }),
    selector: registry.select('S'),
    watch: registry.watch('S'),
    resolver: registry.cachedResolver('S', { ttlMs: 0 }),
  }
}

/**
 * Calls with an argument, an option or a value that does not exist. The types forbid most of them, but not every
 * program uses the types.
 */
type Calls = readonly ((parts: Awaited<ReturnType<typeof open>>, wrong: never) => unknown)[]

/** A misspelled option, and two values that are not objects. `null` is a common mistake too. */
const OPTIONS = [{ optoin: 1 }, null, 'option'] as unknown as readonly never[]
const withOptions = (call: (parts: Awaited<ReturnType<typeof open>>, options: never) => unknown): Calls =>
  OPTIONS.map((options) => (parts) => call(parts, options))

const NONE: Calls = []

const REGISTRY = {
  register: [
    ...withOptions(({ registry }, options) => registry.register(S, options)),
    ...withOptions(({ registry }, spec) => registry.register(spec)),
    ({ registry }) => registry.register({ ...S, state: 'asleep' as never }),
    ({ registry }) => registry.register(S, { monitor: {} as never }),
    ({ registry }) => registry.register(S, { lease: 'long' as never }),
    ({ registry }) => registry.register(S, { health: { livenes: () => true } as never }),
    ({ registry }) =>
      registry.register(S, { health: { liveness: { check: () => true, period: 1 } as never } }),
  ],
  registrations: NONE,
  whenReady: NONE,
  acquire: withOptions(({ registry }, options) => registry.acquire('S', undefined, options)),
  lookup: [
    ...withOptions(({ registry }, options) => registry.lookup('S', undefined, options)),
    ({ registry }) => registry.lookup(undefined as never),
    ({ registry }) => registry.lookup('S', null as never),
    ({ registry }) => registry.lookup('S', undefined, { state: 'asleep' as never }),
    ({ registry }) => registry.lookup('S', undefined, { balance: 'fair' as never }),
    ({ registry }) => registry.lookup('S', undefined, { stale: 'always' as never }),
    ({ registry }) => registry.lookup('S', undefined, { prerelease: 'maybe' as never }),
  ],
  select: withOptions(({ registry }, options) => registry.select('S', undefined, options)),
  hold: [
    ...withOptions(({ registry }, options) => registry.hold('S', 'k', options)),
    ({ registry }) => registry.hold('Other', 'k'),
    ({ registry }) => registry.hold(undefined as never, 'k'),
    ({ registry }) => registry.hold('S', ''),
    ({ registry }) => registry.hold('S', 7 as never),
    ({ registry }) => registry.hold('S', 'k', { wait: 'yes' as never }),
    ({ registry }) => registry.hold('S', 'k', { signal: {} as never }),
  ],
  owns: [
    ({ registry }) => registry.owns('S', undefined, { key: 'k', nonsense: 1 } as never),
    ({ registry }) => registry.owns('S', undefined, undefined as never),
  ],
  lookupAll: [
    ...withOptions(({ registry }, options) => registry.lookupAll('S', undefined, options)),
    ({ registry }) => registry.lookupAll('S', undefined, { zone: 'a' } as never),
  ],
  waitFor: [
    ...withOptions(({ registry }, options) => registry.waitFor('S', undefined, options)),
    ({ registry }) => registry.waitFor('S', undefined, { signal: {} as never }),
    ({ registry }) => registry.waitFor('S', undefined, { timeoutMs: 'long' as never }),
  ],
  watch: [
    ...withOptions(({ registry }, options) => registry.watch('S', undefined, options)),
    ({ registry }) => registry.watch('S', undefined, { signal: {} as never }),
    ({ registry }) => registry.watch('S', undefined, { since: 5 as never }),
  ],
  cachedResolver: withOptions(({ registry }, options) => registry.cachedResolver('S', options)),
  callOptions: [
    ({ registry, handle }) => registry.callOptions(handle.instance, 'no arity'),
    ({ registry }) => registry.callOptions(undefined as never),
    ({ registry }) => registry.callOptions({ ok: true } as never),
  ],
  services: [
    ...withOptions(({ registry }, options) => registry.services(undefined, options)),
    ({ registry }) => registry.services({ node: 'a' } as never),
    ({ registry }) => registry.services(undefined, { node: 5 as never }),
  ],
  explain: withOptions(({ registry }, options) => registry.explain('S', undefined, options)),
  history: withOptions(({ registry }, options) => registry.history('S', options)),
  why: withOptions(({ registry }, options) => registry.why('S', undefined, options)),
  examine: [
    ...withOptions(({ registry }, options) => registry.examine(options)),
    ({ registry }) => registry.examine({ signal: {} as never }),
    ({ registry }) => registry.examine({ timeoutMs: 'long' as never }),
  ],
  pubsubs: [
    ...withOptions(({ registry }, options) => registry.pubsubs(undefined, options)),
    ({ registry }) => registry.pubsubs(7 as never),
  ],
  unavailable: NONE,
  nodes: NONE,
  diagnostics: NONE,
  reauthorize: NONE,
  subscribe: [({ registry }) => registry.subscribe('all' as never)],
  attach: NONE,
  reload: [
    ...withOptions(({ registry }, changes) => registry.reload(changes)),
    ({ registry }) => registry.reload({ authorize: 'all' as never }),
    ({ registry }) => registry.reload({ secret: undefined as never }),
  ],
  freeze: NONE,
  unfreeze: NONE,
  shutdown: [
    ...withOptions(({ registry }, options) => registry.shutdown(options)),
    ({ registry }) => registry.shutdown({ signals: ['TERM' as never] }),
    ({ registry }) => registry.shutdown({ signals: ['SIGTREM' as never] }),
    ({ registry }) => registry.shutdown({ signals: ['SIGKILL'] }),
  ],
  close: NONE,
} satisfies Record<string, Calls>

const HANDLE = {
  update: [
    ...withOptions(({ handle }, patch) => handle.update(patch)),
    ({ handle }) => handle.update({ state: 'asleep' as never }),
    ({ handle }) => handle.update(() => undefined as never),
    ({ handle }) => handle.update({ name: 'T' } as never),
  ],
  renew: [
    ...withOptions(({ handle }, options) => handle.renew(options)),
    ({ handle }) => handle.renew({ state: 'asleep' as never }),
  ],
  setState: [
    ...withOptions(({ handle }, options) => handle.setState('ready', options)),
    ({ handle }) => handle.setState('asleep' as never),
  ],
  clearState: NONE,
  drain: withOptions(({ handle }, options) => handle.drain(options)),
  unregister: NONE,
  end: NONE,
  reviewIgnoredProbes: NONE,
  moveTo: NONE,
  drainUntil: NONE,
  announced: NONE,
  whenReady: NONE,
  whenServing: NONE,
} satisfies Record<string, Calls>

const TRACKER = {
  attach: NONE,
  awaitAtClose: NONE,
  closeBy: NONE,
  track: [({ tracker }) => tracker.track({} as never, 'topic', 'other', 1)],
  update: [({ tracker }) => tracker.update({} as never, 'topic', 'key', 1)],
  untrack: [({ tracker }) => tracker.untrack({} as never)],
  flush: NONE,
  list: [({ tracker }) => tracker.list(undefined as never)],
  count: [({ tracker }) => tracker.count(undefined as never)],
  watch: [
    ...withOptions(({ tracker }, options) => tracker.watch('topic', options)),
    ({ tracker }) => tracker.watch(undefined as never),
    ({ tracker }) => tracker.watch('topic', { signal: {} as never }),
    ({ tracker }) => tracker.watch('topic').subscribe({} as never),
  ],
  getByKey: [({ tracker }) => tracker.getByKey('topic', undefined as never)],
  hidden: [({ tracker }) => tracker.hidden('topic', undefined as never)],
  topics: NONE,
  whenReady: NONE,
  suspicionOf: [({ tracker }) => tracker.suspicionOf({ id: 'a' } as never)],
  silenceOf: [({ tracker }) => tracker.silenceOf({ id: 'a' } as never)],
  entriesOf: [({ tracker }) => tracker.entriesOf({ id: 'a' } as never)],
  nodes: NONE,
  diagnostics: NONE,
  reload: withOptions(({ tracker }, changes) => tracker.reload(changes)),
  close: NONE,
} satisfies Record<string, Calls>

const MONITOR = {
  close: NONE,
  onClose: [({ monitor }) => monitor.onClose(undefined as never)],
} satisfies Record<string, Calls>

const TABLE: readonly (readonly [
  { readonly name: string; readonly prototype: object },
  Record<string, Calls>,
])[] = [
  [Registry, REGISTRY],
  [RegistrationHandle, HANDLE],
  [Tracker, TRACKER],
  [Monitor, MONITOR],
  [
    Lease,
    { renew: [({ lease }) => lease.renew('long' as never), ({ lease }) => lease.renew(null as never)] },
  ],
  [
    Selector,
    {
      next: [({ selector }) => selector.next('key')],
      acquire: [({ selector }) => selector.acquire('key')],
      all: NONE,
      choose: NONE,
      pickOf: NONE,
      takers: NONE,
    },
  ],
  [
    AcquiredPick,
    {
      report: [({ selector }) => selector.acquire().report('failed' as never)],
      release: NONE,
      note: NONE,
      endTrial: NONE,
    },
  ],
  [Watch, { subscribe: [({ watch }) => watch.subscribe({} as never)] }],
  [CachedResolver, { resolve: NONE }],
]

/** Constructors, functions and events. */
const OTHERS: Readonly<Record<string, Calls>> = {
  'new Monitor': [
    ...withOptions((_, options) => new Monitor(options)),
    () => new Monitor({ signal: {} as never }),
  ],
  'Monitor.of': [() => Monitor.of({}), () => Monitor.of(null as never)],
  'Monitor.lease': [
    ...withOptions((_, options) => Monitor.lease(1_000, options)),
    () => Monitor.lease(Symbol('long') as never),
    () => Monitor.lease(1_000, { clock: {} as never }),
  ],
  'registry.on': [({ registry }) => registry.on('service_upp' as 'service_up', () => undefined)],
  'tracker.on': [({ tracker }) => tracker.on('node_upp' as 'node_up', () => undefined)],
  createRegistry: withOptions((_, options) => createRegistry(withTransport(options))),
  createTracker: withOptions((_, options) => createTracker(withTransport(options))),
}

/** Adds the only required option to an object. */
function withTransport(options: unknown): never {
  const isObject = typeof options === 'object' && options !== null
  return (isObject ? { ...options, transport: memoryTransport(new MemoryNetwork()) } : options) as never
}

/** The message is for people: it names the value, but not its JavaScript type or an internal topic. */
async function expectRefused(calls: Calls): Promise<void> {
  const parts = await open()
  for (const call of calls) {
    let error: unknown
    try {
      await call(parts, undefined as never)
    } catch (thrown) {
      error = thrown
    }
    expect(error, call.toString()).toBeInstanceOf(RollcallError)
    const { code, message } = error as RollcallError
    expect(code).toMatch(/^ROLLCALL_INVALID_/)
    expect(message).toMatch(/ .* /)
    expect(message).not.toMatch(/options is|\[object|\$service|not object/)
  }
}

describe.each(TABLE)('%o', ({ name, prototype }, methods) => {
  test(`${name}: this table has all methods`, () => {
    const properties = Object.entries(Object.getOwnPropertyDescriptors(prototype))
    const found = properties.filter(
      ([key, { value }]) => key !== 'constructor' && typeof value === 'function',
    )
    expect(Object.keys(methods).sort()).toEqual(found.map(([key]) => key).sort())
  })

  const entries = Object.entries(methods).filter(([, calls]) => calls.length > 0)
  if (entries.length > 0) {
    test.each(entries)(`${name}.%s refuses unknown and invalid arguments`, (_, calls) => expectRefused(calls))
  }
})

test.each(Object.entries(OTHERS))('%s refuses unknown and invalid arguments', (_, calls) =>
  expectRefused(calls),
)
