import { setImmediate } from '../../../base/timers.ts'
import type { NodeLike } from '../stack/libp2p-node.ts'
import { endpointOf, multiaddrOf, type Endpoint } from '../addresses.ts'
import { announcedBy, listenedAtBy } from './node-addresses.ts'

/** The addresses of this node. */
export class OwnAddresses {
  readonly #node: NodeLike
  /** Where it listens, and what it announces. For one turn of the event loop, because to list them takes 0.1 ms. */
  #all: ReadonlySet<string> | undefined

  constructor(node: NodeLike) {
    this.#node = node
  }

  /** The multiaddrs that this node announces, without its id. By default, it announces where it listens. */
  announced(): readonly string[] {
    return announcedBy(this.#node)
  }

  /** Whether this node listens at the endpoint, or announces it. */
  has(endpoint: Endpoint): boolean {
    if (this.#all === undefined) {
      const endpoints = [...this.announced(), ...listenedAtBy(this.#node)].flatMap(
        (each) => endpointOf(each) ?? [],
      )
      this.#all = new Set(endpoints.map(multiaddrOf))
      setImmediate(() => (this.#all = undefined)).unref()
    }
    return this.#all.has(multiaddrOf(endpoint))
  }
}
