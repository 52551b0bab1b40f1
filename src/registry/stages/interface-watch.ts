import { interfaceAddresses, kindOf } from '../../base/this-host.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { RegistryNode } from '../api/node.ts'

/** The system does not tell when an interface gets a carrier, so it is asked this often. */
const CHECK_MS = { least: 1_500, most: 3_100 }

/**
 * Notices when the addresses of this machine change. The system lists only those of interfaces with a carrier. So a node on this
 * machine looks like one on another host for as long as its cable is out.
 */
export class InterfaceWatch {
  readonly #local: Pick<RegistryNode, 'clock' | 'ticks'>
  readonly #onChange: () => void
  /** The addresses at the last check. Undefined if a node was judged since then, perhaps by other addresses. */
  #known: string | undefined
  #timer: Timer | undefined

  constructor(local: Pick<RegistryNode, 'clock' | 'ticks'>, onChange: () => void) {
    this.#local = local
    this.#onChange = onChange
  }

  /** A node has begun to count as being on another host. The first call starts the checks, so a cluster on one host has none. */
  doubt(): void {
    this.#known = undefined
    this.#timer ??= this.#wait()
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #wait(): Timer {
    const { ticks, clock } = this.#local
    return (
      ticks.within(CHECK_MS.least, CHECK_MS.most, this.#check) ?? clock.setTimer(this.#check, CHECK_MS.most)
    )
  }

  readonly #check = (): void => {
    this.#timer = this.#wait()
    // Each container that starts adds a link-local address, which says nothing.
    const addresses = interfaceAddresses()
      .filter((address) => kindOf(address) === 'normal')
      .join()
    if (addresses === this.#known) return
    this.#known = addresses
    this.#onChange()
  }
}
