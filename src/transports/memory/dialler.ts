import type { NodeId } from '../../core/frame.ts'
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

  constructor(network: MemoryNetwork, from: Listener) {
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
  dial(addresses: readonly string[], expected: NodeId | undefined, patience = 1): Promise<DialOutcome> {
    let left = addresses.length
    let worst: FailedDial = 'refused'
    return new Promise((resolve) => {
      for (const address of addresses) {
        const pending = { address, expected }
        const done = (outcome: DialOutcome): void => {
          this.#pending.delete(pending)
          if (outcome === 'connected' || outcome === 'met') resolve(outcome)
          else if (worst !== 'unknown' && outcome !== 'refused') worst = outcome
          if (--left === 0) resolve(worst)
        }
        const dial = this.#network.dial({ ...pending, from: this.#from, patience, done })
        this.#pending.set(pending, () => {
          dial.cancel()
          done('unknown')
        })
      }
    })
  }

  stop(): void {
    for (const cancel of this.#pending.values()) cancel()
  }
}
