import type { NodeId } from '../../../core/frame.ts'
import type { DialResult } from '../dial-result.ts'
import type { Place } from './seed-places.ts'
import type { SeedNode } from './seed-node.ts'

/** Who answered at a place. It may be this node itself. The failure `self` means another process with its id. */
export type Answer = DialResult & { readonly place: Place }

/** Dials the places of seeds, each only once at a time. */
export class SeedDialler {
  readonly #node: SeedNode
  /** By the address of the place. */
  readonly #running = new Map<string, Promise<DialResult>>()

  constructor(node: SeedNode) {
    this.#node = node
  }

  isDialling(address: string): boolean {
    return this.#running.has(address)
  }

  /** Connects to the node at a place. Never rejects. */
  connect(place: Place, timeoutMs: number, expected: NodeId | undefined): Promise<Answer> {
    const addresses = place.routes.map((route) =>
      expected === undefined ? route : `${route}/p2p/${expected}`,
    )
    return this.#once(place, () => this.#node.dial(addresses, timeoutMs))
  }

  /** Connects only if the node at a place is unknown. Never rejects. */
  ask(place: Place, timeoutMs: number, isKnown: (peer: NodeId) => boolean): Promise<Answer> {
    const dial = (): Promise<DialResult> => this.#node.dial([place.address], timeoutMs)
    return this.#once(place, () => this.#node.dialUnlessKnown(place.address, isKnown, dial))
  }

  async #once(place: Place, dial: () => Promise<DialResult>): Promise<Answer> {
    const { address, where } = place
    const running =
      this.#running.get(address) ?? this.#tellSelf(dial).finally(() => this.#running.delete(address))
    this.#running.set(address, running)
    const result = await running
    if (!result.ok && result.failure === 'self') this.#node.reports.twin(where)
    return { ...result, place }
  }

  /**
   * The id of this node is no proof that this node answered: an identity file may have been copied. But a dial that leads
   * back must also arrive here. If another connection arrives by chance, the next dial finds the copy.
   */
  async #tellSelf(dial: () => Promise<DialResult>): Promise<DialResult> {
    const before = this.#node.arrivals()
    const result = await dial()
    if (result.ok || result.failure !== 'self') return result
    if (before === undefined || this.#node.arrivals() !== before) return { ok: true, peer: this.#node.id }
    return { ...result, message: 'another process answers with the id of this node' }
  }
}
