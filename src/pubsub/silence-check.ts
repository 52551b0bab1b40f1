import { beforeAbort } from '../base/time/waits.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import type { Channel } from '../tracker/ports.ts'
import { encodePubSubMessage, type PubSubHello } from '../wire/pubsub-message.ts'

/**
 * After this much silence on a socket, a stream is opened to see whether the node answers there, ms. A receiver with slow listeners
 * sends unasked receipts more often than that.
 */
const ASK_AFTER_MS = 1_500
/** How long the socket may stay silent after the stream has answered, ms. A busy node answers on both at about the same time. */
const LEAD_MS = 500
/** A hello for a receiver that does not exist. It serves as a ping, because every member answers it with `closed`. */
const TO_NOBODY: PubSubHello = {
  sender: '',
  receiver: '',
  series: 0,
  first: 0,
  unsent: 0,
  earlierMs: undefined,
  attempt: 0,
}
const DONE = new Error('the channel was only a question')

/**
 * Finds out whether a silent socket is dead, or its node is only busy. The socket to a busy node must stay, because opening a new
 * stream takes several round trips, and each would wait for that node's event loop.
 */
export class SilenceCheck {
  readonly #local: LocalNode
  readonly #node: NodeId
  #asking: AbortController | undefined
  #hasAnswered = false
  /** The `silentMs` of the first call of `blamesSocket` after the node has answered. */
  #answeredAtMs: number | undefined

  constructor(local: LocalNode, node: NodeId) {
    this.#local = local
    this.#node = node
  }

  /** Call it as the silence grows. True once the node has answered on a stream, and the socket has stayed silent for `LEAD_MS` more. */
  blamesSocket(silentMs: number): boolean {
    if (silentMs >= ASK_AFTER_MS && this.#asking === undefined) void this.#ask()
    return this.#hasAnswered && silentMs - (this.#answeredAtMs ??= silentMs) >= LEAD_MS
  }

  reset(): void {
    this.#asking?.abort(DONE)
    this.#asking = this.#answeredAtMs = undefined
    this.#hasAnswered = false
  }

  async #ask(): Promise<void> {
    const { signal } = (this.#asking = new AbortController())
    let channel: Channel | undefined
    try {
      channel = await this.#local.pubsub.parts.transport.open(this.#node, 'pubsub', signal)
      await channel.send(encodePubSubMessage({ $case: 'hello', value: TO_NOBODY }))
      await beforeAbort(channel.messages[Symbol.asyncIterator]().next(), signal)
    } catch {
      // A failure counts as an answer. Either the node has refused the stream, so it is not busy, or the connection has gone, and the
      // socket is of no use without it.
    }
    channel?.abort(DONE)
    if (!signal.aborted) this.#hasAnswered = true
  }
}
