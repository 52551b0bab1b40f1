import type { RequestListener } from 'node:http'
import type { Server } from 'node:net'
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import {
  createTracker,
  Monitor,
  type CreateTrackerOptions,
  type Entry,
  type EntryUpdate,
  type Json,
  type MetaUpdate,
  type RegistrationHandle,
  type Registry,
  type ServiceSpec,
  type ShutdownOptions,
  type Tracker,
} from '../../src/index.ts'
import type { JsonInput } from '../../src/core/json.ts'
import type { followPresence, PresenceView } from '../../src/presence/browser/index.ts'
import type {
  GuardedSocket,
  KeyPresence,
  Presence,
  PresenceFetch,
  PresenceMessage,
  PresenceState,
} from '../../src/presence/index.ts'
import type { serve, ServiceClient, StartRegistryOptions } from '../../src/service/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'

/** The methods that have type parameters, as commit 1da77e8 declares them. */
interface ReleasedTracker {
  track: (monitor: Monitor, topic: string, key: string, meta: Json) => number
  update: (monitor: Monitor, topic: string, key: string, meta: Json | ((meta: Json) => Json)) => unknown
  list: (topic: string) => Entry<Json>[]
  getByKey: (topic: string, key: string) => Entry<Json>[]
}

test('a tracker without types of metas fits its released declaration', async () => {
  const create: (options?: CreateTrackerOptions) => Promise<Tracker> = createTracker
  const tracker = await create({ cluster: CLUSTER })
  onTestFinished(() => tracker.close())
  const released: ReleasedTracker = tracker
  using monitor = new Monitor()
  released.track(monitor, 'room', 'ada', 1)
  released.update(monitor, 'room', 'ada', (meta) => [meta])
  expect(released.list('room')).toMatchObject([{ key: 'ada', meta: [1] }])

  expectTypeOf<MetaUpdate>().toEqualTypeOf<Json | ((meta: Json) => Json)>()
  expectTypeOf<EntryUpdate['entry']>().toEqualTypeOf<Entry<Json>>()
  expectTypeOf<EntryUpdate['previous']>().toEqualTypeOf<Entry<Json>>()
})

type ReleasedMeta = Readonly<Record<string, JsonInput | undefined>>

/** The methods that take keys, as commit 06e5e51 declares them. */
interface ReleasedPresence {
  track: (connection: object, topic: string, key: string, meta?: ReleasedMeta) => boolean
  update: (connection: object, topic: string, key: string, meta: MetaUpdate<ReleasedMeta>) => boolean
  untrack: (connection: object, topic?: string, key?: string) => void
  getByKey: (topic: string, key: string) => KeyPresence | undefined
  fetch: (topic: string, key?: string) => Promise<PresenceState>
  subscribe: (
    topic: string,
    listener: (message: PresenceMessage) => void,
    options?: { until?: object },
  ) => () => void
}

test('a presence fits its released declaration', () => {
  expectTypeOf<Presence>().toExtend<ReleasedPresence>()
  expectTypeOf<() => ReadonlyMap<string, object | null | undefined>>().toExtend<PresenceFetch>()
})

/** As 0.5.0 declares it. */
interface ReleasedSocket extends Omit<GuardedSocket, 'ping' | 'on'> {
  ping: () => void
  on: (event: 'error' | 'pong', listener: () => void) => unknown
}

test('a socket whose pings have no data can still be guarded', () => {
  expectTypeOf<ReleasedSocket>().toExtend<GuardedSocket>()
  expectTypeOf<GuardedSocket>().toExtend<ReleasedSocket>()
})

test('followPresence takes the URLs and views of 0.5.0', () => {
  expectTypeOf<string | (() => string) | (() => Promise<string>)>().toExtend<
    Parameters<typeof followPresence>[0]
  >()
  expectTypeOf<Pick<PresenceView, 'isLive' | 'rooms' | 'counts'>>().toExtend<PresenceView>()
})

test('startRegistry takes the options of a shutdown that 0.9.0 picks', () => {
  expectTypeOf<Pick<ShutdownOptions, 'graceMs' | 'settleMs' | 'after'>>().toExtend<StartRegistryOptions>()
})

test('serve takes a handler or a server in one signature, as in 0.9.0', () => {
  expectTypeOf<typeof serve>().toExtend<
    (
      registry: Registry,
      definition: ServiceSpec,
      handler: RequestListener | Server,
    ) => Promise<RegistrationHandle>
  >()
})

test('a client without a disposer, and a result of register, fit where they did in 0.9.0', () => {
  expectTypeOf<
    (() => Promise<Response>) & { url: string; close(): Promise<void> }
  >().toExtend<ServiceClient>()
  expectTypeOf<RegistrationHandle>().toEqualTypeOf<Awaited<ReturnType<typeof serve>>>()
})
