import { setImmediate } from '../../../base/timers.ts'
import { advertisable, endpointOf, multiaddrOf, withoutPeerId, type Endpoint } from '../addresses.ts'
import type { ResolvedMesh } from '../options.ts'
import { listenAddressesOf } from '../stack/internals/components.ts'
import type { NodeLike } from '../stack/libp2p-node.ts'

type Read = () => readonly { toString(): string }[]

/**
 * libp2p asks the system for the addresses of a node that listens on all interfaces. That throws, for example when the
 * process has no free file descriptor. Then the last answer holds.
 */
function orLast(read: Read): () => readonly string[] {
  let last: readonly string[] = []
  return () => {
    try {
      return (last = read().map((address) => withoutPeerId(address.toString())))
    } catch {
      return last
    }
  }
}

/** The multiaddrs of this node, without its id. Nothing here throws. */
export class OwnAddresses {
  /** What its libp2p node announces. By default, that is where it listens. */
  readonly announced: () => readonly string[]
  /** Where it listens, also if it announces others. */
  readonly listening: () => readonly string[]
  readonly #advertise: ResolvedMesh['advertise']
  /** Where it listens, and what it announces. For one turn of the event loop, because to list them takes 0.1 ms. */
  #all: ReadonlySet<string> | undefined

  constructor(node: NodeLike, advertise: ResolvedMesh['advertise'], announced: Read) {
    this.announced = orLast(announced)
    this.listening = orLast(() => listenAddressesOf(node))
    this.#advertise = advertise
  }

  /** Where other nodes can dial it. */
  advertised(): readonly string[] {
    if (this.#advertise.length === 0) return advertisable(this.announced())
    return this.#advertise.flatMap((range) => {
      if (range.length === 1) return range
      const taken = new Set(this.listening().map((address) => endpointOf(address)?.port))
      return range.filter((address) => taken.has(endpointOf(address)?.port))
    })
  }

  /** Whether this node listens at the endpoint, or announces it. */
  has(endpoint: Endpoint): boolean {
    if (this.#all === undefined) {
      const endpoints = [...this.announced(), ...this.listening()].flatMap((each) => endpointOf(each) ?? [])
      this.#all = new Set(endpoints.map(multiaddrOf))
      setImmediate(() => (this.#all = undefined)).unref()
    }
    return this.#all.has(multiaddrOf(endpoint))
  }
}
