import type { NodeLike } from '../stack/libp2p-node.ts'
import { endpointOf, multiaddrOf, withoutPeerId, type Endpoint } from './addresses.ts'

/**
 * The addresses of this node. For a wildcard address, libp2p asks the system for its interfaces each time. That fails when
 * the process has no file descriptor left. The last answer counts then.
 */
export class OwnAddresses {
  readonly #node: NodeLike
  #announced: readonly string[] = []
  #listening: readonly string[] = []
  /** Both kinds together. For one turn of the event loop, because to list them takes 0.1 ms. */
  #all: ReadonlySet<string> | undefined

  constructor(node: NodeLike) {
    this.#node = node
  }

  /** The multiaddrs that this node announces, without its id. By default, it announces where it listens. */
  announced(): readonly string[] {
    return (this.#announced = listOr(this.#announced, () => this.#node.getMultiaddrs()))
  }

  /** Whether this node listens at the endpoint, or announces it. */
  has(endpoint: Endpoint): boolean {
    if (this.#all === undefined) {
      const manager = this.#node.components?.transportManager
      this.#listening = listOr(this.#listening, () => manager?.getAddrs?.() ?? [])
      const endpoints = [...this.announced(), ...this.#listening].flatMap((each) => endpointOf(each) ?? [])
      this.#all = new Set(endpoints.map(multiaddrOf))
      setImmediate(() => (this.#all = undefined)).unref()
    }
    return this.#all.has(multiaddrOf(endpoint))
  }
}

function listOr(last: readonly string[], list: () => readonly { toString(): string }[]): readonly string[] {
  try {
    return list().map((address) => withoutPeerId(address.toString()))
  } catch {
    return last
  }
}
