import type { Adapter } from 'socket.io-adapter'
import { checkOption, checkOptions } from '../../base/validation.ts'
import { localNodeOf } from '../../tracker/local-node.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import { createPubSub, type PubSub } from '../pubsub.ts'
import { NamespaceAdapter, type Namespace } from './adapter.ts'
import { Servers } from './servers.ts'

export interface AdapterOptions {
  /** The name of the application, and of its pubsub. All servers with this name share their events, so no other one may use it. */
  readonly name: string
}

/** Pass it to `io.adapter`, or as the option `adapter` of the server. */
export interface SocketIoAdapter {
  (namespace: { readonly name: string; readonly server: unknown }): Adapter
  /** It carries the messages, and closes with its node. Await its `whenReady` before the server listens. */
  readonly pubsub: Pick<PubSub, 'whenReady' | 'flush' | 'on' | 'off'>
}

/** A node answers each request once, so its adapters of one name share their state. */
const known = new WeakMap<object, Map<string, Servers>>()

function nameOf(options: Partial<AdapterOptions> = {}): string {
  checkOptions(options, ['name'])
  const rule = `must name the application, as in createAdapter(registry, { name: 'shop' }), because all servers of one name share their events. It must be a string`
  checkOption(typeof options.name === 'string', 'name', options.name, rule)
  return options.name as string
}

/**
 * Returns an adapter for one server of Socket.IO. Values travel as JSON, with binary data at any depth. With the option `parser`, which
 * all servers of the name must share, the events and acknowledgements of clients travel in its encoding. So each broadcast
 * passes its `Decoder`, which must answer at once. `fetchSockets` and `serverSideEmit` still use JSON. `connectionStateRecovery` has no
 * effect, because nothing is stored.
 *
 * Acknowledgements, `fetchSockets` and `serverSideEmit` stop waiting for a server when it goes down or closes Socket.IO, and succeed
 * without it and its clients.
 *
 * An `emit` throws `ROLLCALL_LIMIT_EXCEEDED` if its packet is too large for the pubsub. It throws `ROLLCALL_INVALID_ARGUMENT` for a
 * `BigInt`, a `Blob`, a cycle or more than about 1,000 levels. With a custom parser, it throws that for what the parser cannot
 * encode or decode. Then it reaches nobody.
 *
 * Throws as `createPubSub`, and `ROLLCALL_INVALID_OPTION` without a `name`.
 */
export function createAdapter(
  node: Tracker | { readonly tracker: Tracker },
  options: AdapterOptions,
): SocketIoAdapter {
  const name = nameOf(options)
  const pubsub: Servers['pubsub'] = createPubSub(node, { name })
  const byName = known.getOrInsert('tracker' in node ? node.tracker : node, new Map())
  const servers = byName.getOrInsertComputed(name, () => new Servers(pubsub, localNodeOf(node)))
  if (servers.pubsub !== pubsub) void pubsub.close()
  // No arrow function, because Socket.IO calls it with `new`.
  function create(namespace: Namespace): Adapter {
    return new NamespaceAdapter(namespace, servers)
  }
  return Object.assign(create, { pubsub: servers.pubsub })
}
