import type { Json } from '../../core/json.ts'
import type { Replica } from '../../core/replica.ts'
import { Writer, type Draft } from '../../core/writer.ts'
import { LIBRARY_VERSION } from '../../base/version.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { Identity } from './identity.ts'
import { factsToMeta, NODE_TOPIC, type PubSubEnd } from './node-entry.ts'

/** A wall clock beyond this time, in the year 2109, counts as wrong. The limit keeps incarnations within the safe integers. */
const MAX_WALL_MS = 2 ** 42

/** This node: its incarnation, its writes, and its `$node` entry. */
export class OwnNode {
  readonly writer: Writer<Json>
  readonly identity: Identity
  readonly #options: ResolvedTrackerOptions
  /** The addresses in the `$node` entry. */
  #addresses: readonly string[] | undefined
  #pubsubs: readonly PubSubEnd[] = []

  constructor(options: ResolvedTrackerOptions, replica: Replica<Json>) {
    const { clock, random, transport } = options
    this.#options = options
    this.identity = new Identity(clock, random)
    // A restarted node needs a higher incarnation than before, so the wall clock numbers it. The random part makes two
    // processes with one id differ. If the clock was set back, the number may be too low. `Identity` repairs that.
    const now = Math.floor(clock.wallNow())
    const incarnation = (now > 0 && now < MAX_WALL_MS ? now : 1) * 1_024 + Math.floor(random.next() * 1_024)
    this.writer = new Writer(replica, transport.id, incarnation)
  }

  /** The write that creates or updates the `$node` entry. Undefined if its addresses and pubsubs have not changed. */
  draftNodeEntry(
    ref: number | undefined,
    pubsubs: readonly PubSubEnd[] = this.#pubsubs,
  ): Draft<Json> | undefined {
    const { transport, name, zone, downPeriodMs } = this.#options
    const addresses = transport.addresses()
    const known = this.#addresses
    const isSame = known?.length === addresses.length && addresses.every((each, i) => each === known[i])
    if (isSame && pubsubs === this.#pubsubs) return undefined
    this.#pubsubs = pubsubs
    this.#addresses = [...addresses]
    const meta = factsToMeta({
      name,
      addresses: this.#addresses,
      zone,
      library: LIBRARY_VERSION,
      downPeriodMs,
      pubsubs,
    })
    return { kind: 'put', ref, topic: NODE_TOPIC, key: name, meta }
  }
}
