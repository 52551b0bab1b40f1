import type { NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { wasFoundDead } from '../../core/life/member.ts'
import type { Membership } from '../../core/membership.ts'
import type { Replica } from '../../core/replica.ts'
import type { Transport } from '../ports.ts'
import type { Directory } from './directory.ts'
import { NODE_TOPIC } from './node-entry.ts'

/**
 * More nodes with one name come from a mistake or an attack, not from a restart. The first ones have been reported by then, and to dial
 * and report every pair would cost the square of their number.
 */
const MAX_CONFLICTS = 4

/**
 * Finds nodes with the same name or the same place, as after a restart with a new id. A place is the set of all
 * addresses of a node. Anybody can announce a place, so only a dial shows who is there.
 */
export class Conflicts {
  readonly #transport: Transport
  readonly #replica: Replica<Json>
  readonly #membership: Membership
  readonly #directory: Directory

  constructor(transport: Transport, replica: Replica<Json>, membership: Membership, directory: Directory) {
    this.#transport = transport
    this.#replica = replica
    this.#membership = membership
    this.#directory = directory
  }

  /**
   * The nodes to dial before `owner` comes up: others that are up and have its name or its place. If another node has its place, `owner` may
   * be the dead predecessor of that node. So it is dialled too, unless it is a neighbour or a dial has already found it dead.
   */
  of(owner: NodeId): NodeId[] {
    const other = this.#directory.nodeAtPlaceOf(owner)
    const isPlaceTaken = other !== undefined && this.#isUp(other)
    const nodes = new Set(this.withNameOf(owner).filter((node) => this.#isUp(node)))
    if (isPlaceTaken) nodes.add(other)
    if (isPlaceTaken && !wasFoundDead(this.#membership.get(owner)) && !this.isNeighbour(owner))
      nodes.add(owner)
    return [...nodes]
  }

  /** Other nodes that are visible and have the name of `owner`. Empty if there are more than `MAX_CONFLICTS`. */
  withNameOf(owner: NodeId): NodeId[] {
    const { name } = this.#directory.factsOf(owner)
    const visible = this.#replica.getByKey(NODE_TOPIC, name, MAX_CONFLICTS + 2).map(({ node }) => node)
    const others = visible.filter((node) => node !== owner)
    return others.length > MAX_CONFLICTS ? [] : others
  }

  /** True if this node itself listens at the owner's place, and is not connected to the owner. */
  isAtOurPlace(owner: NodeId): boolean {
    return this.haveOnePlace(owner, this.#transport.id) && !this.isNeighbour(owner)
  }

  /** Whether this node, or another one that is up, has the place of `owner`. */
  isPlaceTaken(owner: NodeId): boolean {
    const other = this.#directory.nodeAtPlaceOf(owner)
    return (other !== undefined && this.#isUp(other)) || this.isAtOurPlace(owner)
  }

  haveOnePlace(one: NodeId, other: NodeId): boolean {
    return this.#directory.isAt(one, this.#directory.factsOf(other).addresses)
  }

  isNeighbour(node: NodeId): boolean {
    return this.#transport.neighbours().includes(node)
  }

  #isUp(node: NodeId): boolean {
    return this.#membership.get(node)?.status === 'up'
  }
}
