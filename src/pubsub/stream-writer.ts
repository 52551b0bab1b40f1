import Denque from 'denque'
import { toError } from '../base/errors.ts'
import type { Clock } from '../base/time/clock.ts'
import { MAX_PUBSUB_BYTES } from '../core/scale.ts'
import type { Channel } from '../tracker/ports.ts'
import { LinkWindow } from '../transports/shared/link-window.ts'
import { encodePubSubMessage, type PubSubHello, type PubSubMessage } from '../wire/pubsub-message.ts'
import { isHole, type BatchQueue } from './batch-queue.ts'

/** Probes and beats share the connection. They wait at most `queueMs` behind messages, or for 8 KiB on a very slow link. */
const WINDOW = { firstBytes: 16 * 1024, leastBytes: 8 * 1024, queueMs: 200 }
/** Leaves room for the other fields. */
const MAX_PIECE_BYTES = MAX_PUBSUB_BYTES - 1024
const NOTHING = Buffer.alloc(0)

/** Writes a queue to one channel, only as fast as the receiver confirms it. */
export class StreamWriter {
  /** Whether the receiver has answered the hello. */
  isOpen = false
  /** The end mark follows the last message. */
  mark: 'none' | 'due' | 'sent' = 'none'
  readonly #channel: Channel
  readonly #queue: BatchQueue
  readonly #window: LinkWindow
  readonly #answers = new Denque<(clockMs: number) => void>()
  /** The records that are being sent in pieces, and the number of the first one. */
  #rest: Buffer = NOTHING
  #first = 0
  /** The receipts that were asked for confirm the messages below this number. */
  #askedEnd = 0
  #isBusy = false

  constructor(clock: Clock, channel: Channel, queue: BatchQueue, hello: PubSubHello) {
    this.#channel = channel
    this.#queue = queue
    this.#window = new LinkWindow(
      clock,
      () => new Promise<number>((answer) => this.#answers.push(answer)),
      WINDOW,
    )
    this.#ask()
    this.#send({ $case: 'hello', value: hello })
  }

  /** The oldest question has got its receipt. */
  answered(clockMs: number): void {
    this.isOpen = true
    this.#answers.shift()?.(clockMs)
  }

  /**
   * Sends what waits. A receipt costs as much as a message, so it asks for one only after half a window, or if somebody waits.
   *
   * @param asks - asks for a receipt in any case, unless all messages are covered by one
   */
  write(asks = false): void {
    if (!this.isOpen || this.#isBusy || this.mark === 'sent' || !this.#window.hasRoom) return
    const queue = this.#queue
    const halfWindow = Math.floor(this.#window.bytes / 2)
    const pieceBytes = Math.min(MAX_PIECE_BYTES, halfWindow)
    const followsHole = this.#rest.length === 0 && this.#skipHoles()
    if (this.#rest.length === 0) this.#takeBatches(pieceBytes)
    const data = this.#rest.subarray(0, pieceBytes)
    const more = data.length < this.#rest.length
    this.#rest = more ? this.#rest.subarray(pieceBytes) : NOTHING
    this.#window.wrote(data.length)
    const wanted = asks ? queue.next : queue.awaited
    const isAwaited = !more && this.#askedEnd < wanted && wanted <= queue.next
    const ask = isAwaited || followsHole || this.#window.unaskedBytes >= halfWindow
    if (ask) {
      this.#askedEnd = more ? this.#first : queue.next
      this.#ask()
    }
    if (ask || data.length > 0) this.#send({ $case: 'piece', value: { first: this.#first, data, more, ask } })
    else if (this.mark === 'due') {
      this.mark = 'sent'
      this.#send({ $case: 'end', value: queue.end })
    }
  }

  /** The number in the next piece shows them to the receiver, even if that piece is empty. */
  #skipHoles(): boolean {
    const queue = this.#queue
    const { next } = queue
    for (let batch; (batch = queue.peek()) !== undefined && isHole(batch);) queue.take()
    return queue.next > next
  }

  /** Takes one batch, and further ones while they fit into the piece. */
  #takeBatches(pieceBytes: number): void {
    const queue = this.#queue
    const parts: Buffer[] = []
    this.#first = queue.next
    for (let bytes = 0, batch; (batch = queue.peek()) !== undefined; queue.take()) {
      bytes += batch.records.length
      if (isHole(batch) || (parts.length > 0 && bytes > pieceBytes)) break
      parts.push(batch.records)
    }
    this.#rest = parts.length > 1 ? Buffer.concat(parts) : (parts[0] ?? NOTHING)
  }

  #ask(): void {
    void this.#window.ask().then(() => this.write())
  }

  #send(message: PubSubMessage): void {
    this.#isBusy = true
    const sent = (): void => {
      this.#isBusy = false
      this.write()
    }
    this.#channel
      .send(encodePubSubMessage(message))
      .then(sent, (error: unknown) => this.#channel.abort(toError(error)))
  }
}
