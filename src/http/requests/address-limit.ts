import { networkOf } from '../../base/rate-limiter.ts'

/** Limits how much each remote address has open at the same time, so that one client leaves something for others. */
export class AddressLimit {
  readonly #limit: number
  readonly #counts = new Map<string, number>()

  constructor(limit: number) {
    this.#limit = limit
  }

  /** Whether the address has as many open as it may. */
  isReached(address: string | undefined): boolean {
    return (this.#counts.get(networkOf(address ?? '')) ?? 0) >= this.#limit
  }

  /** Counts one more, or that many bytes. Call the returned function once when it has ended. */
  open(address: string | undefined, amount = 1): () => void {
    // A closed socket no longer has an address.
    const network = networkOf(address ?? '')
    this.#add(network, amount)
    return () => this.#add(network, -amount)
  }

  #add(network: string, change: number): void {
    const count = (this.#counts.get(network) ?? 0) + change
    if (count > 0) this.#counts.set(network, count)
    else this.#counts.delete(network)
  }
}
