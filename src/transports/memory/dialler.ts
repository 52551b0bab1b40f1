import type { NodeId } from '../../core/frame.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { DialOutcome, FailedDial, Listener, MemoryNetwork } from './network.ts'
import type { Target } from './redialler.ts'

interface PendingDial {
  readonly address: string
  /** The node id that must answer. Undefined: any. */
  readonly expected: NodeId | undefined
}

/** Dials targets for one node, and knows which dials are pending. */
export class Dialler {
  readonly #network: MemoryNetwork
  readonly #from: Listener
  readonly #pending = new Set<PendingDial>()

  constructor(network: MemoryNetwork, from: Listener) {
    this.#network = network
    this.#from = from
  }

  /**
   * Whether a pending dial to the address accepts this node id. A dial that expects an earlier node there does not
   * count.
   */
  isDialling(address: string, id: NodeId): boolean {
    return [...this.#pending].some(
      (dial) => dial.address === address && (dial.expected === undefined || dial.expected === id),
    )
  }

  /**
   * Dials all addresses of a target at the same time. `connected` or `met` if one of them succeeds, `unknown` if
   * one of them has no answer. Never calls `done` synchronously.
   */
  dial({ addresses, peer }: Target, done: (outcome: DialOutcome) => void): Timer {
    let left = addresses.length
    let worst: FailedDial = 'refused'
    let isOver = false
    const dials = addresses.map((address) =>
      this.#dialOne(address, peer, (outcome) => {
        left -= 1
        const isSuccess = outcome === 'connected' || outcome === 'met'
        if (!isSuccess && worst !== 'unknown' && outcome !== 'refused') worst = outcome
        if (isOver || (!isSuccess && left > 0)) return
        isOver = true
        done(isSuccess ? outcome : worst)
      }),
    )
    return {
      cancel() {
        isOver = true
        for (const dial of dials) dial.cancel()
      },
    }
  }

  #dialOne(address: string, expected: NodeId | undefined, done: (outcome: DialOutcome) => void): Timer {
    const pending = { address, expected }
    this.#pending.add(pending)
    const dial = this.#network.dial({
      from: this.#from,
      address,
      expected,
      done: (outcome) => {
        this.#pending.delete(pending)
        done(outcome)
      },
    })
    return {
      cancel: () => {
        this.#pending.delete(pending)
        dial.cancel()
      },
    }
  }
}
