import type { Entry } from '../../core/frame.ts'
import type { Json, JsonObject } from '../../core/json.ts'
import { isRecord } from '../../base/validation.ts'

/** Reserved topic of the entry by which a node describes itself. The key is its name. */
export const NODE_TOPIC = '$node'

/** One half of a pubsub on a node. No node uses an `id` twice, also not after a restart. */
export type PubSubEnd = {
  readonly name: string
  readonly role: 'sender' | 'receiver'
  readonly id: string
  /** A receiver whose senders leave out the topics without a subscriber. */
  readonly subscribedOnly?: boolean
  /** A receiver whose program has stopped using it, such as a server of Socket.IO that has closed. */
  readonly idle?: boolean
}

/** Each end may cost every other node a stream, of which a peer accepts 64. */
export const MAX_PUBSUB_ENDS = 64

const NO_ENDS: readonly PubSubEnd[] = Object.freeze([])

/** How a node describes itself. */
export interface NodeFacts {
  readonly name: string
  readonly addresses: readonly string[]
  readonly zone: string | undefined
  /** Version of the rollcall library that it runs. */
  readonly library: string
  readonly downPeriodMs?: number | undefined
  readonly pubsubs: readonly PubSubEnd[]
}

export const UNKNOWN_FACTS: NodeFacts = Object.freeze({
  name: '',
  addresses: [],
  zone: undefined,
  library: '',
  pubsubs: NO_ENDS,
})

/** Largest number of addresses of a node. Without a limit, one node could fill the dial queues of all others. */
const MAX_ADDRESSES = 32

export const factsToMeta = ({ addresses, zone, library, downPeriodMs, pubsubs }: NodeFacts): JsonObject => ({
  addresses: addresses.slice(0, MAX_ADDRESSES),
  library,
  ...(downPeriodMs === undefined ? {} : { downPeriodMs }),
  ...(zone === undefined ? {} : { zone }),
  ...(pubsubs.length === 0 ? {} : { pubsubs }),
})

/** Reads an entry of the `$node` topic. A field of the wrong type counts as absent. */
export function readFacts({ key, meta }: Entry<Json>): NodeFacts {
  const { addresses, zone, library, downPeriodMs, pubsubs } = isRecord(meta) ? meta : {}
  return Object.freeze({
    name: key,
    addresses: readAddresses(addresses),
    zone: isString(zone) ? zone : undefined,
    library: isString(library) ? library : '',
    downPeriodMs: typeof downPeriodMs === 'number' && downPeriodMs > 0 ? downPeriodMs : undefined,
    pubsubs: Array.isArray(pubsubs) ? pubsubs.slice(0, MAX_PUBSUB_ENDS).filter(isEnd) : NO_ENDS,
  })
}

/** Returns the list of the entry itself if it is valid, because a copy for each known node would take memory. */
function readAddresses(value: unknown): readonly string[] {
  const addresses: readonly unknown[] = Array.isArray(value) ? value : []
  if (addresses.length <= MAX_ADDRESSES && addresses.every(isString)) return Object.freeze(addresses)
  return Object.freeze(addresses.filter(isString).slice(0, MAX_ADDRESSES))
}

const isEnd = (value: unknown): value is PubSubEnd =>
  isRecord(value) &&
  isString(value['name']) &&
  isString(value['id']) &&
  (value['role'] === 'sender' || value['role'] === 'receiver')

const isString = (value: unknown): value is string => typeof value === 'string'
