import { backoff } from '../base/backoff.ts'
import { toError } from '../base/errors.ts'
import type { Timer } from '../base/time/clock.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import type { Channel } from '../tracker/ports.ts'
import { wayOf, type PubSubLink } from '../tracker/pubsub-port.ts'
import { decodePubSubMessage, type PubSubHello, type PubSubReceipt } from '../wire/pubsub-message.ts'
import { BatchQueue } from './batch-queue.ts'
import type { WantedBuckets } from './buckets.ts'
import { ProgressDeadline, PROGRESS_LIMIT_MS } from './progress-deadline.ts'
import { SilenceCheck } from './silence-check.ts'
import { SocketOffer } from './socket-offer.ts'
import { StreamWriter } from './stream-writer.ts'

/** Pauses before a stream is opened again, ms. The first are short, because the receiver may just be learning of this sender. */
const RETRY_MS = { first: 10, most: 1_000 }
const GIVEN_UP = new Error('the sender has given up this stream')

type Ids = Pick<PubSubHello, 'sender' | 'receiver' | 'series'>

/**
 * | state       | meaning                                                  | next                          |
 * | ----------- | -------------------------------------------------------- | ----------------------------- |
 * | `unlinked`  | the node is up, but no neighbour                         | `opening`                     |
 * | `opening`   | the transport opens a channel                            | `open`, `pausing`             |
 * | `open`      | the writer has the channel                               | `opening` a socket, `pausing` |
 * | `pausing`   | the channel has failed, and the next attempt waits       | `unlinked`, `opening`         |
 * | `down`      | the node is down, so messages are only counted           | `unlinked`, `opening`         |
 * | `closed`    | the receiver takes no more messages                      |                               |
 *
 * `down` and `closed` can follow any other state.
 */
type Link =
  | { readonly is: 'unlinked' | 'down' | 'closed' }
  | { readonly is: 'opening'; readonly attempt: AbortController }
  | { readonly is: 'open'; readonly attempt: AbortController; readonly writer: StreamWriter }
  | { readonly is: 'pausing'; readonly timer: Timer }

/** Sends the messages of a sender to one receiver. They stay in the queue until they are confirmed, so a broken channel loses none. */
export class Outbox {
  readonly node: NodeId
  readonly name: string | undefined
  readonly queue = new BatchQueue()
  /** Why the last stream ended. */
  failure: Error | undefined
  /** The receiver has closed before it had confirmed any message. */
  isUnserved = false
  /** Messages that were published while the receiver's node was down. They count as dropped only if that node returns. */
  missed = 0
  /** The count of messages that were left out because the receiver's interest lacked their topic. They get no number in the series. */
  leftOut = 0
  readonly #local: LocalNode
  readonly #ids: Ids
  readonly #earlierAt: number | undefined
  readonly #deadline: ProgressDeadline
  readonly #socket: SocketOffer
  readonly #silence: SilenceCheck
  /** The stream that a socket has replaced. It stays open until the first receipt on the socket, so that data on its way can arrive. */
  #retired: Channel | undefined
  #link: Link = { is: 'unlinked' }
  #failures = 0
  #attempts = 0
  /** The `silentMs` of the deadline when this channel began. It is subtracted, so a new channel is not replaced for an old one's silence. */
  #earlierSilenceMs = 0
  /** Messages from this number on were never sent. */
  #unsent = 0
  #onEnd: (() => void) | undefined

  /** @param earlierAt - when the sender last published before this series. A receiver that was ready by then reports a gap */
  constructor(local: LocalNode, node: NodeId, ids: Ids, earlierAt: number | undefined) {
    this.#local = local
    this.node = node
    this.name = local.nodeInfo(node)?.name
    this.#ids = ids
    this.#earlierAt = earlierAt
    this.#deadline = new ProgressDeadline(local.clock, () => this.#stillSilent())
    this.#socket = new SocketOffer(local, node, () => this.#moveToSocket(false))
    this.#silence = new SilenceCheck(local, node)
  }

  /** Whether it needs a connection to its node. */
  get isWanted(): boolean {
    return this.#link.is !== 'down' && this.#link.is !== 'closed'
  }

  get #writer(): StreamWriter | undefined {
    return this.#link.is === 'open' ? this.#link.writer : undefined
  }

  get #attempt(): AbortController | undefined {
    return 'attempt' in this.#link ? this.#link.attempt : undefined
  }

  get isMissing(): boolean {
    return this.isWanted && this.#writer?.isOpen !== true
  }

  get way(): PubSubLink['way'] {
    return wayOf(this.#writer?.isOpen === true ? this.#writer.channel : undefined)
  }

  /** The topics that the receiver has asked for on the present channel. Undefined: all. */
  get buckets(): WantedBuckets | undefined {
    return this.#writer?.wanted
  }

  write(): void {
    this.#writer?.write()
  }

  /** Asks for a receipt, which frees the queue, and shows whether the channel still works. */
  tick(): void {
    if (this.queue.length === 0) return
    this.#writer?.write(true)
    this.#watch()
  }

  /** Resolves when the receiver has all that was pushed until now, or makes no progress. `write` must follow. */
  flushed(): Promise<void> | undefined {
    const emptied = this.#deadline.isOver ? undefined : this.queue.emptied()
    this.#watch()
    return emptied
  }

  /** Sends the end mark after the last message. Resolves when the receiver has it, or makes no progress. */
  end(): Promise<void> | undefined {
    if (!this.isWanted || this.#deadline.isOver) return undefined
    const ended = new Promise<void>((resolve) => (this.#onEnd = resolve))
    if (this.#writer !== undefined) this.#writer.mark = 'due'
    this.#watch()
    this.write()
    return ended
  }

  /** The node is up. Returns the number of messages that it has missed since it went down. */
  returned(): number {
    const missed = this.#link.is === 'down' ? this.missed : 0
    this.missed = 0
    this.#connect()
    return missed
  }

  /** Opens a stream if the node is a neighbour. */
  #connect(): void {
    if (this.#link.is !== 'unlinked' && this.#link.is !== 'down') return
    this.#link = { is: 'unlinked' }
    if (this.#local.pubsub.parts.transport.neighbours().includes(this.node)) void this.#run()
    this.#watch()
  }

  /**
   * Closes without waiting, and returns the number of unconfirmed messages. If there are none, it still tries to send the end mark,
   * so that the receiver reports no gap.
   */
  stop(): number {
    const writer = this.queue.length === 0 ? this.#writer : undefined
    if (writer?.mark === 'none') writer.mark = 'due'
    writer?.write()
    return this.giveUp('closed', writer?.mark === 'sent' ? writer.channel : undefined)
  }

  /** Drops all messages, and returns their number. The channel `keeps` is not aborted, so that an end mark on it can still arrive. */
  giveUp(state: 'down' | 'closed', keeps?: Channel): number {
    if (this.#link.is === 'closed') return 0
    const { length } = this.queue
    this.isUnserved = state === 'closed' && length === this.queue.end
    this.queue.confirm(this.queue.end)
    this.#hangUp(keeps, state)
    this.#deadline.reset()
    this.#release()
    return length
  }

  /** Starts the deadline if this outbox waits for the receiver: for a channel, for a receipt, or for the answer to its end mark. */
  #watch(): void {
    const isAwaited = this.queue.awaited > 0 || this.#onEnd !== undefined
    const isOwed = isAwaited || this.isMissing || this.#writer?.isAsking === true
    const hasMoreToEnd = !this.#deadline.isOver || this.#attempt !== undefined
    if (this.isWanted && isOwed && hasMoreToEnd) this.#deadline.expect()
  }

  #stillSilent(): void {
    const silentMs = this.#deadline.silentMs - this.#earlierSilenceMs
    const isStuck =
      silentMs >= Math.max(this.#local.options.downPeriodMs, 2 * PROGRESS_LIMIT_MS) ||
      (this.#writer?.channel.isSocket === true && this.#silence.blamesSocket(silentMs))
    if (this.#deadline.isOver) this.#release()
    if (isStuck && this.#attempt !== undefined) this.#reopen()
    this.#watch()
  }

  #release(): void {
    this.queue.release(this.queue.end)
    this.#onEnd?.()
  }

  #hangUp(keeps?: Channel, next: 'unlinked' | 'down' | 'closed' = 'unlinked'): void {
    if (this.#link.is === 'pausing') this.#link.timer.cancel()
    this.#attempt?.abort(GIVEN_UP)
    this.#writer?.stop()
    if (this.#writer?.channel !== keeps) this.#writer?.channel.abort(GIVEN_UP)
    this.#retired?.abort(GIVEN_UP)
    this.#retired = keeps
    this.#socket.stop()
    this.#silence.reset()
    this.#unsent = Math.max(this.#unsent, this.#writer?.mayWrite === true ? this.queue.next : 0)
    this.#link = { is: next }
    this.queue.rewind()
  }

  #reopen(): void {
    this.#hangUp()
    this.#connect()
  }

  /**
   * Replaces the stream with the socket, which sends the unconfirmed messages again. If those are over 8 KiB, or one is half sent, it
   * asks for a receipt first. If too much remains after that receipt, the stream takes no new batch until the rest is confirmed. So a
   * backlog is not sent twice, and a long message need not begin again.
   */
  #moveToSocket(isAfterReceipt: boolean): void {
    const writer = this.#writer
    if (writer === undefined || writer.mark === 'sent') return
    if (writer.isReplaceable) {
      const socket = this.#socket.take()
      this.#hangUp(writer.channel)
      void this.#run(socket, writer.roundTripMs)
    } else {
      writer.isPausing ||= isAfterReceipt
      writer.write(true)
    }
    this.#watch()
  }

  async #run(socket?: Channel, roundTripMs?: number): Promise<void> {
    const attempt = new AbortController()
    this.#link = { is: 'opening', attempt }
    this.#earlierSilenceMs = this.#deadline.silentMs
    try {
      const { transport } = this.#local.pubsub.parts
      const channel = socket ?? (await transport.open(this.node, 'pubsub', attempt.signal))
      if (this.#attempt === attempt) await this.#converse(channel, attempt, roundTripMs)
      else channel.abort(GIVEN_UP)
    } catch (error) {
      if (this.#attempt === attempt) this.failure = toError(error)
    }
    if (this.#attempt !== attempt) return
    this.#hangUp()
    this.#watch()
    const pauseMs = backoff(RETRY_MS.first, RETRY_MS.most, this.#failures++)
    this.#link = { is: 'pausing', timer: this.#local.clock.setTimer(() => this.#reopen(), pauseMs) }
  }

  async #converse(channel: Channel, attempt: AbortController, roundTripMs?: number): Promise<void> {
    const { clock, pubsub } = this.#local
    const earlierMs = this.#earlierAt === undefined ? undefined : Math.ceil(clock.now() - this.#earlierAt)
    const counts = { first: this.queue.first, unsent: this.#unsent, leftOut: this.leftOut }
    const hello = { ...this.#ids, ...counts, attempt: this.#attempts++, earlierMs }
    const writer = new StreamWriter(clock, channel, this.queue, hello, roundTripMs)
    if (this.#onEnd !== undefined) writer.mark = 'due'
    this.failure = undefined
    this.#link = { is: 'open', attempt, writer }
    for await (const bytes of channel.messages) {
      if (this.#writer !== writer) return
      pubsub.parts.heard(this.node, channel)
      const message = decodePubSubMessage(bytes)
      if (message?.$case === 'receipt') this.#confirmed(writer, message.value)
      else if (message?.$case === 'hint') writer.takeInterest(message.value)
      else if (message?.$case === 'closed') this.giveUp('closed')
    }
  }

  #confirmed(writer: StreamWriter, { next, unasked, clockMs }: PubSubReceipt): void {
    const [wasOpen, { first }] = [writer.isOpen, this.queue]
    this.queue.confirm(next)
    this.#silence.reset()
    this.#retired?.abort(GIVEN_UP)
    this.#retired = undefined
    // The receipt for a hello is progress only if it confirms messages, or if no sent message is unconfirmed. Otherwise a receiver
    // that answers each hello and then breaks the stream would keep `flush` waiting for ever.
    if (wasOpen || this.queue.first > first || this.#unsent <= this.queue.first) {
      this.#failures = 0
      this.#deadline.reset()
    }
    this.#earlierSilenceMs = this.#deadline.silentMs
    if (!unasked) writer.answered(clockMs)
    if (!wasOpen && writer.isOpen && writer.channel.isSocket !== true) this.#socket.seek()
    if (this.#socket.isOpen) this.#moveToSocket(true)
    this.#watch()
  }
}
