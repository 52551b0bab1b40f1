import { BoundedMap } from '../../base/bounded-map.ts'
import type { NodeId } from '../../core/frame.ts'

/**
 * Remembers which owners this node has met, that is, heard over a direct connection, and which neighbours told of the others. Anybody can
 * invent owners, and honest neighbours pass them on. So an owner that this node has never met must not take the room of real ones.
 */
export class Acquaintances {
  readonly #maxNodes: number
  /** Owners that sent something over a connection with this node. They stay when they are gone. Oldest first. */
  readonly #met: BoundedMap<NodeId, true>
  /** The only neighbour that told of an owner. Undefined: this node has met the owner, or several neighbours told of it. */
  readonly #tellers = new Map<NodeId, NodeId | undefined>()
  readonly #blamed = new Set<NodeId>()
  /** Number of owners that only this neighbour told of. */
  readonly #counts = new Map<NodeId, number>()

  /** @param maxNodes - one neighbour may tell of half as many owners that nobody else knows */
  constructor(maxNodes: number) {
    this.#maxNodes = maxNodes
    // Room for `maxNodes` members, and for as many owners that are gone.
    this.#met = new BoundedMap(2 * maxNodes)
  }

  /** `via` told of the owner, or is the owner. Returns false if it tells of too many owners that nobody else knows. */
  tell(owner: NodeId, via: NodeId): boolean {
    if (owner === via) this.#met.set(owner, true)
    const isUnknown = !this.#tellers.has(owner)
    const teller = this.#tellers.get(owner)
    if (!isUnknown && (teller === undefined || teller === via)) return true
    if (owner === via || !isUnknown) {
      this.#release(teller)
      this.#tellers.set(owner, undefined)
      return true
    }
    const count = this.#counts.get(via) ?? 0
    if (count >= Math.max(1, Math.floor(this.#maxNodes / 2))) return false
    this.#counts.set(via, count + 1)
    this.#tellers.set(owner, via)
    return true
  }

  /** Returns true the first time, so that a neighbour that tells of too many owners is reported once. */
  blame(via: NodeId): boolean {
    if (this.#blamed.has(via)) return false
    this.#blamed.add(via)
    return true
  }

  /** Whether the owner was ever connected to this node. */
  readonly hasMet = (owner: NodeId): boolean => this.#met.has(owner)

  /** The last owner that others told of, and that this node has not met. Undefined if there is none. */
  lastStranger(): NodeId | undefined {
    let last: NodeId | undefined
    for (const owner of this.#tellers.keys()) if (!this.hasMet(owner)) last = owner
    return last
  }

  /** The owner is down, so it stops counting against the neighbour that told of it. Otherwise dead owners would keep out living ones. */
  release(owner: NodeId): void {
    this.#release(this.#tellers.get(owner))
    if (this.#tellers.has(owner)) this.#tellers.set(owner, undefined)
  }

  /** The owner is no longer a member. */
  forget(owner: NodeId): void {
    this.#release(this.#tellers.get(owner))
    this.#tellers.delete(owner)
    this.#blamed.delete(owner)
  }

  #release(teller: NodeId | undefined): void {
    if (teller === undefined) return
    const count = (this.#counts.get(teller) ?? 1) - 1
    if (count > 0) this.#counts.set(teller, count)
    else this.#counts.delete(teller)
  }
}
