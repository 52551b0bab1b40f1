import { beforeAbort } from '../base/time/waits.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import type { Channel } from '../tracker/ports.ts'
import { encodePubSubMessage, type PubSubHello } from '../wire/pubsub-message.ts'

/** After so much silence on a socket, the node is asked on its connection. Unasked receipts come more often than that, ms. */
const ASK_AFTER_MS = 1_500
/** A node that was only busy answers on both ways at about the same time, ms. */
const LEAD_MS = 500
/** Every member answers it with `closed`. */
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

/** Tells a dead socket from a busy node, whose socket must stay: a new stream would need several of its slow turns. */
export class SilenceCheck {
  readonly #local: LocalNode
  readonly #node: NodeId
  #asking: AbortController | undefined
  #hasAnswered = false
  /** The silence at the first call after the answer. */
  #answeredAtMs: number | undefined

  constructor(local: LocalNode, node: NodeId) {
    this.#local = local
    this.#node = node
  }

  /** Call it as the silence grows. True once the node has answered beside the socket, and the socket has stayed silent. */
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
      // A refusal is an answer too. And if the connection has gone, the socket is of no use.
    }
    channel?.abort(DONE)
    if (!signal.aborted) this.#hasAnswered = true
  }
}
