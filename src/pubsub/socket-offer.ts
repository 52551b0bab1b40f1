import { backoff } from '../base/backoff.ts'
import type { Timer } from '../base/time/clock.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import type { Channel } from '../tracker/ports.ts'

/** Pauses before a socket is tried again, ms. They grow long, because many pairs of nodes can never have one, and a stream works too. */
const RETRY_MS = { first: 1_000, most: 300_000 }
/** If a socket has lasted this long, the back-off for the next one starts from the beginning, ms. */
const HEALTHY_MS = 60_000
const UNUSED = new Error('the socket is not needed any more')

/** Tries to get a socket to one node, while the messages for it take a stream. */
export class SocketOffer {
  readonly #local: LocalNode
  readonly #node: NodeId
  readonly #onOpen: () => void
  #channel: Channel | undefined
  #opening: AbortController | undefined
  #timer: Timer | undefined
  #attempts = 0
  #takenAt: number | undefined

  constructor(local: LocalNode, node: NodeId, onOpen: () => void) {
    this.#local = local
    this.#node = node
    this.#onOpen = onOpen
  }

  get isOpen(): boolean {
    return this.#channel !== undefined
  }

  /** Schedules an attempt, when a stream has opened or an attempt has failed. The first one begins at once, later ones after a back-off. */
  seek(): void {
    const { clock, pubsub } = this.#local
    if (pubsub.parts.transport.openSocket === undefined) return
    if (clock.now() - (this.#takenAt ?? Infinity) > HEALTHY_MS) this.#attempts = 0
    this.#takenAt = undefined
    const pauseMs = this.#attempts === 0 ? 0 : backoff(RETRY_MS.first, RETRY_MS.most, this.#attempts - 1)
    this.#timer = clock.setTimer(() => void this.#open(), pauseMs)
  }

  take(): Channel | undefined {
    const channel = this.#channel
    this.#channel = undefined
    this.#takenAt = this.#local.clock.now()
    return channel
  }

  stop(): void {
    this.#timer?.cancel()
    this.#opening?.abort(UNUSED)
    this.#channel?.abort(UNUSED)
    this.#timer = this.#opening = this.#channel = undefined
  }

  async #open(): Promise<void> {
    const { transport } = this.#local.pubsub.parts
    const { signal } = (this.#opening = new AbortController())
    this.#attempts++
    const channel = await transport.openSocket?.(this.#node, signal).catch(() => undefined)
    if (signal.aborted) {
      channel?.abort(UNUSED)
      return
    }
    this.#opening = undefined
    this.#channel = channel
    if (channel === undefined) this.seek()
    else this.#onOpen()
  }
}
