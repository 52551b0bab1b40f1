import { sleep } from '../base/time/waits.ts'
import type { NodeId } from '../core/frame.ts'
import type { Channel } from '../tracker/ports.ts'
import { wayOf, type PubSubLink } from '../tracker/pubsub-port.ts'
import { aboveLimit } from '../wire/check.ts'
import {
  decodePubSubMessage,
  encodePubSubMessage,
  type PubSubHello,
  type PubSubHint,
} from '../wire/pubsub-message.ts'
import { InterestAnswers } from './interest-answers.ts'
import { ProgressDeadline } from './progress-deadline.ts'
import { MAX_RECORD_BYTES } from './records.ts'
import { Source, type Audience } from './source.ts'
import type { Interests } from './interests.ts'

/**
 * Slow listeners or a slow link can delay a receipt for longer than the sender waits. So the receiver sends unasked receipts this
 * often while it makes progress, ms.
 */
const PROGRESS_MS = 1_000
/** Data on a socket is reported as a sign of life at most this often, ms. On a stream each piece is, because probes wait behind them. */
const HEARD_MS = 250
const GIVEN_UP = new Error('the receiver has given up this stream')

/** A stream whose hello has been read. */
export interface Incoming {
  readonly hello: PubSubHello
  readonly channel: Channel
  readonly reader: AsyncIterator<Uint8Array>
}

export interface InboxOwner extends Audience {
  readonly interests: Interests
  /** When the receiver became ready. From then on it must get all messages (M2), or report a gap. */
  readonly readyAt: number | undefined
  /** Called when an inbox has got a stream or lost it, or its deadline is over. */
  update(): void
}

/** What a receiver knows of one sender. It outlives each channel, so a message that is sent again is not delivered again. */
export class Inbox {
  readonly node: NodeId
  /** Whether its node is up, and lists the sender. */
  isUp = true
  readonly answers: InterestAnswers
  readonly #owner: InboxOwner
  readonly #deadline: ProgressDeadline
  #source: Source | undefined
  #series = -1
  #attempt = 0
  #channel: Channel | undefined
  /** `ended`: the end mark has arrived. `reported`: the sender went without it, which has caused a gap. */
  #state: 'open' | 'ended' | 'reported' = 'open'

  constructor(owner: InboxOwner, node: NodeId) {
    this.#owner = owner
    this.node = node
    this.#deadline = new ProgressDeadline(owner.local.clock, () =>
      this.#deadline.isOver ? owner.update() : this.#deadline.expect(),
    )
    this.#deadline.expect()
    // A sender that does not confirm an interest in time may go on leaving out wanted messages. So its stream is reset. The next one
    // begins with all topics, and `leftOut` in its hello shows whether a gap must be reported.
    this.answers = new InterestAnswers(owner.local.clock, owner.interests, () => this.stop())
  }

  /** Whether it needs a connection to its node. */
  get isWanted(): boolean {
    return this.isUp && this.#state !== 'ended'
  }

  get isMissing(): boolean {
    return this.isWanted && this.#channel === undefined
  }

  get way(): PubSubLink['way'] {
    return wayOf(this.#channel)
  }

  /** Whether `whenReady` should wait for its first stream. */
  get isAwaited(): boolean {
    return this.isMissing && this.#source === undefined && !this.#deadline.isOver
  }

  isThere(): void {
    this.isUp = true
    if (this.#state === 'reported') this.#state = 'open'
  }

  /**
   * The sender is down or no longer listed. A goodbye can overtake the last messages, so its stream is read until it ends, or is silent
   * for 5 s. Returns false until then. A sender that went without an end mark causes a gap.
   */
  wentAway(): boolean {
    const { local, readyAt } = this.#owner
    if (this.isUp) this.#deadline.reset()
    this.isUp = false
    if (
      this.#channel !== undefined &&
      !this.#deadline.isOver &&
      local.pubsub.parts.transport.allows(this.node)
    ) {
      this.#deadline.expect()
      return false
    }
    this.stop()
    if (this.#state !== 'open') return true
    this.#state = 'reported'
    if (this.#source !== undefined || readyAt !== undefined) this.#owner.gap(this.node, 0)
    return true
  }

  tell(interest: PubSubHint): void {
    if (!this.answers.isFollowing) return
    this.#channel?.send(encodePubSubMessage({ $case: 'hint', value: interest })).catch(() => undefined)
    this.answers.watch()
  }

  stop(): void {
    this.answers.giveUp()
    this.#hangUp()
  }

  /** Reads a stream, which replaces the one before it. Resolves with true at the end mark. Throws if it breaks, or breaks a rule. */
  async read(incoming: Incoming): Promise<boolean> {
    const { hello, channel } = incoming
    const isOld = hello.series === this.#series ? hello.attempt < this.#attempt : hello.series < this.#series
    if (isOld) return false
    this.#hangUp()
    this.#channel = channel
    try {
      const source = this.#sourceFor(hello)
      this.#owner.update()
      return await this.#readPieces(incoming, source)
    } finally {
      if (this.#channel === channel) this.#channel = undefined
      this.#owner.update()
    }
  }

  #hangUp(): void {
    this.#deadline.reset()
    this.#channel?.abort(GIVEN_UP)
    this.#channel = undefined
  }

  #sourceFor({ series, attempt, first, unsent, earlierMs, leftOut }: PubSubHello): Source {
    const { local, readyAt = Infinity } = this.#owner
    const known = this.#source
    const source = known !== undefined && series === this.#series ? known : new Source(this.#owner, this.node)
    this.#source = source
    this.#series = series
    this.#attempt = attempt
    const hasMissedLeftOut = this.answers.began(leftOut)
    // An unknown series may be one that this receiver has forgotten. Messages below `unsent` may then have been delivered already, so
    // they are skipped (M1).
    const start = source === known ? first : Math.max(first, unsent)
    const hasMissedEarlier = known !== undefined || local.clock.now() - (earlierMs ?? Infinity) > readyAt
    const hasMissed = hasMissedLeftOut || (source !== known && hasMissedEarlier)
    // If `start` is above `source.next`, `skipTo` reports the gap, so it must not be reported here too.
    if (hasMissed && start <= source.next) this.#owner.gap(this.node, 0)
    source.skipTo(start)
    return source
  }

  async #readPieces({ channel, reader }: Incoming, source: Source): Promise<boolean> {
    const { clock, pubsub } = this.#owner.local
    let toldAt = 0
    const tell = (unasked: boolean): Promise<void> => {
      toldAt = clock.now()
      const receipt = encodePubSubMessage({
        $case: 'receipt',
        value: { next: source.next, unasked, clockMs: Math.round(toldAt) },
      })
      // The sender may have closed its connection. What has arrived is delivered all the same.
      return channel.send(receipt).catch(() => undefined)
    }
    const greeted = tell(false)
    const { whole } = this.#owner.interests
    if (whole !== undefined) this.tell(whole)
    await greeted
    const parts: Uint8Array[] = []
    let bytes = 0
    let heardAt = -Infinity
    for (;;) {
      const step = await reader.next()
      if (step.done === true || this.#channel !== channel) return false
      const now = clock.now()
      if (channel.isSocket !== true || now - heardAt >= HEARD_MS) {
        heardAt = now
        pubsub.parts.heard(this.node, channel)
      }
      const message = decodePubSubMessage(step.value)
      this.#deadline.reset()
      if (!this.isUp) this.#deadline.expect()
      this.answers.progressed()
      if (message?.$case === 'hinted') this.answers.answered(message.value)
      if (message?.$case === 'end') {
        source.skipTo(message.value)
        this.#state = 'ended'
        this.answers.giveUp()
        return true
      }
      if (message?.$case !== 'piece') continue
      const { first, data, more, ask } = message.value
      bytes += data.length
      if (bytes > MAX_RECORD_BYTES)
        throw aboveLimit(`a published message has more than ${MAX_RECORD_BYTES} bytes`)
      // Send an unasked receipt before the listeners run. If they take long, the sender could otherwise take the socket for dead.
      if (ask && channel.isSocket === true && now - toldAt > PROGRESS_MS) void tell(true)
      // The channel may use the memory of this piece for the next one.
      if (data.length > 0) parts.push(more ? Buffer.from(data) : data)
      if (bytes === 0) source.skipTo(first)
      if (!more && bytes > 0) {
        const records =
          parts.length > 1 ? Buffer.concat(parts) : Buffer.from(data.buffer, data.byteOffset, data.length)
        bytes = parts.length = 0
        source.begin(first, records)
        while (!source.deliver()) {
          await sleep(clock, 0)
          if (this.#channel !== channel) return false
          this.answers.progressed()
          if (clock.now() - toldAt > PROGRESS_MS) await tell(true)
        }
      }
      if (ask || now - toldAt > PROGRESS_MS) await tell(!ask)
    }
  }
}
