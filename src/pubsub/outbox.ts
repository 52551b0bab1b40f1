import { backoff } from '../base/backoff.ts'
import { toError } from '../base/errors.ts'
import type { Timer } from '../base/time/clock.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import type { Channel } from '../tracker/ports.ts'
import type { PubSubLink } from '../tracker/pubsub-port.ts'
import { decodePubSubMessage, type PubSubHello } from '../wire/pubsub-message.ts'
import { BatchQueue } from './batch-queue.ts'
import { Patience, PROGRESS_LIMIT_MS } from './patience.ts'
import { StreamWriter } from './stream-writer.ts'

/** Pauses before a stream is opened again, ms. The first are short, because the receiver may just be learning of this sender. */
const RETRY_MS = { first: 10, most: 1_000 }
const GIVEN_UP = new Error('the sender has given up this stream')

/** The way from a sender to one receiver. Messages stay in it until they are confirmed, so a broken channel loses none. */
export class Outbox {
  readonly node: NodeId
  readonly name: string | undefined
  readonly queue = new BatchQueue()
  /** Why the last stream ended. */
  failure: Error | undefined
  readonly #local: LocalNode
  readonly #ids: Pick<PubSubHello, 'sender' | 'receiver' | 'series'>
  readonly #earlierAt: number | undefined
  readonly #patience: Patience
  /** `down`: it only counts messages, until the node returns. `closed`: the receiver takes no more. */
  #state: 'up' | 'down' | 'closed' = 'up'
  #opening: AbortController | undefined
  #channel: Channel | undefined
  #writer: StreamWriter | undefined
  #retry: Timer | undefined
  #failures = 0
  #silentMs = 0
  /** Messages from this number on were never sent. */
  #unsent = 0
  #onEnd: (() => void) | undefined

  /** @param earlierAt - when the sender last published a message that this outbox does not count */
  constructor(
    local: LocalNode,
    node: NodeId,
    ids: Pick<PubSubHello, 'sender' | 'receiver' | 'series'>,
    earlierAt: number | undefined,
  ) {
    this.#local = local
    this.node = node
    this.#ids = ids
    this.#earlierAt = earlierAt
    this.name = local.nodeInfo(node)?.name
    this.#patience = new Patience(local.clock, () => this.#release())
  }

  /** Whether it needs a connection to its node. */
  get isWanted(): boolean {
    return this.#state === 'up'
  }

  get isMissing(): boolean {
    return this.isWanted && this.#writer?.isOpen !== true
  }

  get way(): PubSubLink['way'] {
    return this.#writer?.isOpen === true ? 'stream' : undefined
  }

  write(): void {
    this.#writer?.write()
  }

  /** Asks for a receipt, which frees the queue. Replaces a stream that answers nothing, although its connection stays. */
  tick(): void {
    const { broadcastPeriodMs, downPeriodMs } = this.#local.options
    const isOwed = this.isMissing || this.queue.length > 0
    if (isOwed) this.#writer?.write(true)
    this.#silentMs = isOwed && this.#opening !== undefined ? this.#silentMs + broadcastPeriodMs : 0
    if (this.#silentMs > Math.max(downPeriodMs, 2 * PROGRESS_LIMIT_MS)) this.#reopen()
  }

  /** Resolves when the receiver has all that was pushed until now, or makes no progress. `write` must follow. */
  flushed(): Promise<void> | undefined {
    const emptied = this.#patience.isOver ? undefined : this.queue.emptied()
    if (emptied !== undefined) this.#patience.expect()
    return emptied
  }

  /** Sends the end mark after the last message. Resolves when the receiver has it, or makes no progress. */
  end(): Promise<void> | undefined {
    if (this.#state !== 'up' || this.#patience.isOver) return undefined
    const ended = new Promise<void>((resolve) => (this.#onEnd = resolve))
    if (this.#writer !== undefined) this.#writer.mark = 'due'
    this.#patience.expect()
    this.write()
    return ended
  }

  /** The node is up. Opens a stream if it is a neighbour. */
  connect(): void {
    if (this.#state === 'closed' || this.#opening !== undefined || this.#retry !== undefined) return
    this.#state = 'up'
    this.#patience.expect()
    if (this.#local.pubsub.parts.transport.neighbours().includes(this.node))
      void this.#run((this.#opening = new AbortController()))
  }

  /** Drops all messages, and returns their number. */
  giveUp(state: 'down' | 'closed'): number {
    if (this.#state === 'closed') return 0
    const { length } = this.queue
    this.#state = state
    this.queue.confirm(this.queue.end)
    this.#hangUp()
    this.#patience.reset()
    this.#release()
    return length
  }

  #release(): void {
    this.queue.release(this.queue.end)
    this.#onEnd?.()
  }

  #hangUp(): void {
    this.#retry?.cancel()
    this.#opening?.abort(GIVEN_UP)
    this.#channel?.abort(GIVEN_UP)
    this.#unsent = Math.max(this.#unsent, this.#writer?.isOpen === true ? this.queue.next : 0)
    this.#retry = this.#opening = this.#channel = this.#writer = undefined
    this.queue.rewind()
    this.#silentMs = 0
  }

  async #run(opening: AbortController): Promise<void> {
    try {
      const channel = await this.#local.pubsub.parts.transport.open(this.node, 'pubsub', opening.signal)
      if (this.#opening === opening) await this.#converse(channel)
      else channel.abort(GIVEN_UP)
    } catch (error) {
      this.failure = toError(error)
    }
    if (this.#opening !== opening) return
    this.#hangUp()
    this.#patience.expect()
    const pauseMs = backoff(RETRY_MS.first, RETRY_MS.most, this.#failures++)
    this.#retry = this.#local.clock.setTimer(() => this.#reopen(), pauseMs)
  }

  #reopen(): void {
    this.#hangUp()
    this.connect()
  }

  async #converse(channel: Channel): Promise<void> {
    const { clock, pubsub } = this.#local
    const queue = this.queue
    const earlierMs = this.#earlierAt === undefined ? undefined : Math.ceil(clock.now() - this.#earlierAt)
    const hello = { ...this.#ids, first: queue.first, unsent: this.#unsent, earlierMs }
    const writer = new StreamWriter(clock, channel, queue, hello)
    if (this.#onEnd !== undefined) writer.mark = 'due'
    this.#channel = channel
    this.failure = undefined
    this.#writer = writer
    for await (const bytes of channel.messages) {
      if (this.#writer !== writer) return
      pubsub.parts.heard(this.node)
      const message = decodePubSubMessage(bytes)
      if (message?.$case === 'closed') this.giveUp('closed')
      if (message?.$case !== 'receipt') continue
      queue.confirm(message.value.next)
      this.#silentMs = 0
      // A receiver that answers each hello, and breaks each stream after it, must not keep a caller waiting for ever.
      if (writer.isOpen || this.#unsent <= queue.first) {
        this.#failures = 0
        this.#patience.reset()
      }
      if (!message.value.unasked) writer.answered(message.value.clockMs)
      if (queue.awaited > 0 || this.#onEnd !== undefined) this.#patience.expect()
    }
  }
}
