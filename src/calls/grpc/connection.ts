import { connectivityState, experimental, type ChannelOptions } from '@grpc/grpc-js'
import { clearTimeout, setTimeout } from '../../base/timers.ts'

/** How long calls wait for a connection that opens, ms. TCP sends a lost first packet again after one second. */
const MAX_OPENING_MS = 2000

/** The connection of a channel to one instance. */
export class Connection {
  readonly leaf: experimental.LeafLoadBalancer
  readonly #changed: (error: string | null) => void
  /** Set while the connection opens. */
  #timer: ReturnType<typeof setTimeout> | undefined
  #isOverdue = false

  /** @param changed - is not called before the constructor returns */
  constructor(
    id: string,
    address: experimental.SubchannelAddress,
    parent: experimental.ChannelControlHelper,
    options: ChannelOptions,
    changed: (error: string | null) => void,
  ) {
    this.#changed = changed
    let isConstructed = false
    const helper = experimental.createChildChannelControlHelper(parent, {
      updateState: (_, __, error) => {
        if (!isConstructed) return
        this.#timeOpening()
        changed(error)
      },
    })
    const open = (key: string): experimental.LeafLoadBalancer => {
      const leaf = new experimental.LeafLoadBalancer(
        { addresses: [address] },
        helper,
        { ...options, 'rollcall.instance': key },
        '',
      )
      leaf.startConnecting()
      return leaf
    }
    // grpc-js shares connections with equal options, and their back-off. Only other options avoid that.
    this.leaf = open(id)
    if (this.hasFailed) {
      this.leaf.destroy()
      this.leaf = open(String(Math.random()))
    }
    isConstructed = true
    this.#timeOpening()
  }

  get isReady(): boolean {
    return this.leaf.getConnectivityState() === connectivityState.READY
  }

  /** Stays true while grpc-js tries again. */
  get hasFailed(): boolean {
    return this.leaf.getConnectivityState() === connectivityState.TRANSIENT_FAILURE
  }

  get isWorthWaitingFor(): boolean {
    return this.#timer !== undefined && !this.#isOverdue
  }

  /** Its running calls go on. */
  close(): void {
    clearTimeout(this.#timer)
    this.leaf.destroy()
  }

  #timeOpening(): void {
    if (this.isReady || this.hasFailed) {
      clearTimeout(this.#timer)
      this.#timer = undefined
      this.#isOverdue = false
      return
    }
    this.#timer ??= setTimeout(() => {
      this.#isOverdue = true
      this.#changed(null)
    }, MAX_OPENING_MS).unref()
  }
}
