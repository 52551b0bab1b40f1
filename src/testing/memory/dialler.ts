import type { Load } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import { dialStretch } from '../../transports/shared/settings.ts'
import type { DialOutcome, FailedDial, Listener, MemoryNetwork } from './network.ts'

interface PendingDial {
  readonly address: string
  /** The node id that must answer. Undefined: any. */
  readonly expected: NodeId | undefined
}

/** Dials targets for one node, and knows which dials are pending. */
export class Dialler {
  readonly #network: MemoryNetwork
  readonly #from: Listener
  readonly #pending = new Map<PendingDial, () => void>()
  readonly #load: () => Load
  /** Addresses whose host accepted the last dial, which then timed out. */
  readonly #slow = new Set<string>()

  constructor(network: MemoryNetwork, from: Listener, load: () => Load) {
    this.#load = load
    this.#network = network
    this.#from = from
  }

  /**
   * Whether a pending dial to the address accepts this node id. A dial that expects an earlier node there does not
   * count.
   */
  isDialling(address: string, id: NodeId): boolean {
    return [...this.#pending.keys()].some(
      (dial) => dial.address === address && (dial.expected === undefined || dial.expected === id),
    )
  }

  /**
   * Dials all addresses of a target at the same time. `connected` or `met` if one of them succeeds, `unknown` if
   * one of them has no answer.
   */
  dial(addresses: readonly string[], expected: NodeId | undefined, timeoutFactor = 1): Promise<DialOutcome> {
    let left = addresses.length
    let worst: FailedDial = 'refused'
    return new Promise((resolve) => {
      for (const address of addresses) {
        const pending = { address, expected }
        const done = (outcome: DialOutcome, acceptedAt?: number): void => {
          if (outcome === 'connected')
            this.#load().observe(this.#from.clock.now() - (acceptedAt ?? Infinity), expected)
          if (outcome === 'unknown' && acceptedAt !== undefined) this.#slow.add(address)
          else this.#slow.delete(address)
          this.#pending.delete(pending)
          if (outcome === 'connected' || outcome === 'met') resolve(outcome)
          else if (worst !== 'unknown' && outcome !== 'refused') worst = outcome
          if (--left === 0) resolve(worst)
        }
        const dial = this.#network.dial({
          ...pending,
          from: this.#from,
          timeoutFactor: () => dialStretch(timeoutFactor, this.#load()),
          done,
        })
        this.#pending.set(pending, () => {
          dial.cancel()
          done('unknown')
        })
      }
    })
  }

  wasAccepted(addresses: readonly string[]): boolean {
    return addresses.some((address) => this.#slow.has(address))
  }

  stop(): void {
    for (const cancel of this.#pending.values()) cancel()
  }
}
