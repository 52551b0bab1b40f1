import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { reasonOf, type Member } from '../../core/life/member.ts'
import type { Membership } from '../../core/membership.ts'
import { NO_HEAD } from '../../core/owner-state.ts'
import type { Replica } from '../../core/replica.ts'
import type { Suspicions } from './suspicions.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { NodeInfo } from '../types.ts'
import { NODE_TOPIC, readFacts, UNKNOWN_FACTS, type NodeFacts } from './node-entry.ts'

/**
 * A place is the set of all addresses of a node. A single address may exist on many hosts, for example that of a
 * container bridge.
 */
const placeOf = (addresses: readonly string[]): string =>
  // Most nodes have one address. A new text for each known node would take memory.
  addresses.length > 1 ? [...addresses].sort().join(' ') : (addresses[0] ?? '')

/**
 * Describes the known nodes: the facts from their `$node` entries, and their status as this node sees it. Also
 * remembers which node was last up at which place. Every method except `all` costs O(number of addresses).
 */
export class Directory {
  readonly #self: NodeId
  readonly #clock: Clock
  readonly #replica: Replica<Json>
  readonly #membership: Membership
  readonly #suspicions: Suspicions
  readonly #facts = new Map<NodeId, NodeFacts>()
  /** The node that was last up, by place. */
  readonly #places = new Map<string, NodeId>()

  constructor(
    self: NodeId,
    clock: Clock,
    replica: Replica<Json>,
    membership: Membership,
    suspicions: Suspicions,
  ) {
    this.#self = self
    this.#clock = clock
    this.#replica = replica
    this.#membership = membership
    this.#suspicions = suspicions
  }

  /** This node first, then all others that are up or down. */
  all(): NodeInfo[] {
    const infos = [this.#selfInfo()]
    for (const member of this.#membership.all())
      if (member.status !== 'joining') infos.push(this.info(member))
    return infos
  }

  infoOf(node: NodeId): NodeInfo | undefined {
    if (node === this.#self) return this.#selfInfo()
    const member = this.#membership.get(node)
    return member === undefined ? undefined : this.info(member)
  }

  info(member: Member): NodeInfo {
    const { node, status, lastBeat } = member
    return this.#describe(node, {
      self: false,
      status: status === 'up' ? 'up' : 'down',
      reason: reasonOf(member),
      incarnation: lastBeat.incarnation,
      silentMs: this.#clock.now() - this.#membership.heardAt(member),
    })
  }

  /** Time since the node was last heard, ms. 0 for this node and for unknown nodes. */
  silenceOf(node: NodeId): number {
    const member = this.#membership.get(node)
    return member === undefined ? 0 : this.#clock.now() - this.#membership.heardAt(member)
  }

  /** Whether the `$node` entry of the node has arrived. */
  hasFactsOf(node: NodeId): boolean {
    return this.#facts.has(node)
  }

  factsOf(node: NodeId): NodeFacts {
    return this.#facts.get(node) ?? UNKNOWN_FACTS
  }

  /** Returns the facts of a `$node` entry and remembers them. Returns undefined for every other entry. */
  readEntry(entry: Entry<Json>): NodeFacts | undefined {
    if (entry.topic !== NODE_TOPIC) return undefined
    const facts = readFacts(entry)
    this.#leavePlace(entry.node)
    this.#facts.set(entry.node, facts)
    return facts
  }

  /** Another node that was last up at the place of `node`. */
  nodeAtPlaceOf(node: NodeId): NodeId | undefined {
    const other = this.#places.get(placeOf(this.factsOf(node).addresses))
    return other === node ? undefined : other
  }

  /** The node is up at its place now. */
  announcePlace(node: NodeId): void {
    const { addresses } = this.factsOf(node)
    if (addresses.length > 0) this.#places.set(placeOf(addresses), node)
  }

  /** Whether these addresses are the place of the node. */
  isAt(node: NodeId, addresses: readonly string[]): boolean {
    const known = this.factsOf(node).addresses
    return known.length > 0 && placeOf(known) === placeOf(addresses)
  }

  delete(node: NodeId): void {
    this.#leavePlace(node)
    this.#facts.delete(node)
  }

  #leavePlace(node: NodeId): void {
    const place = placeOf(this.factsOf(node).addresses)
    if (this.#places.get(place) === node) this.#places.delete(place)
  }

  #selfInfo(): NodeInfo {
    const { incarnation } = this.#replica.head(this.#self) ?? NO_HEAD
    return this.#describe(this.#self, {
      self: true,
      status: 'up',
      reason: undefined,
      incarnation,
      silentMs: 0,
    })
  }

  #describe(id: NodeId, state: Omit<NodeInfo, 'id' | 'entries' | 'suspicion' | keyof NodeFacts>): NodeInfo {
    // The `$node` entry does not count.
    const entries = Math.max(0, (this.#replica.state(id)?.entries.size ?? 0) - 1)
    // Field by field, because `...` takes three times as long here, and `nodes()` describes every node.
    const { name, addresses, zone, library } = this.factsOf(id)
    const { self, status, reason, incarnation, silentMs } = state
    const suspicion = this.#suspicions.of(id)
    const info = {
      id,
      name,
      addresses,
      zone,
      library,
      self,
      status,
      reason,
      incarnation,
      silentMs,
      suspicion,
      entries,
    }
    return Object.freeze(info)
  }
}
