import Denque from 'denque'
import { toError } from '../base/errors.ts'
import { LinkWindow } from '../base/link-window.ts'
import type { Clock } from '../base/time/clock.ts'
import { MAX_PUBSUB_BYTES } from '../core/scale.ts'
import type { Channel } from '../tracker/ports.ts'
import {
  encodePieceHead,
  encodePubSubMessage,
  type PubSubHello,
  type PubSubHint,
} from '../wire/pubsub-message.ts'
import { isHole, type BatchQueue } from './batch-queue.ts'
import { WantedBuckets } from './buckets.ts'

/** Probes and beats share the link. They wait at most `queueMs` behind messages, or for 8 KiB on a very slow link. */
const WINDOW = { firstBytes: 16 * 1024, leastBytes: 8 * 1024, queueMs: 200 }
/** Leaves room for the other fields. */
const MAX_PIECE_BYTES = MAX_PUBSUB_BYTES - 2048
/** Batches that wait long for their receipt get into the old generation of the heap, which is slow to collect. */
const MAX_UNASKED_BYTES = 512 * 1024

/** Writes a queue to one channel, only as fast as the receiver confirms it. */
export class StreamWriter {
  readonly channel: Channel
  /** Whether the receiver has answered the hello. */
  isOpen = false
  /** The state of the end mark, the message `end` of a sender that closes. `due`: it is sent after the last message of the queue. */
  mark: 'none' | 'due' | 'sent' = 'none'
  /** It only finishes the records that it has begun, because another channel is about to take over. */
  isPausing = false
  /** What the interests on this channel ask for. Undefined: all. */
  wanted: WantedBuckets | undefined
  readonly #queue: BatchQueue
  readonly #window: LinkWindow
  readonly #answers = new Denque<(clockMs: number) => void>()
  /** The records that were taken from the queue and are not yet sent. `#first` is the number of the first record of their run. */
  #rest: Buffer[] = []
  #first = 0
  /** The number after the last message that was taken. `next` of the queue is higher if the queue has dropped messages since. */
  #takenEnd = 0
  /** The receipts that were asked for confirm the messages below this number. */
  #askedEnd = 0
  /** The version of the last interest, until it is answered. One answer covers all interests that came while the channel was full. */
  #interestVersion: number | undefined
  #isBusy = false
  #isStopped = false

  /**
   * @param roundTripMs - that of the stream which this channel replaces. The answer to the hello may wait behind the messages of the
   * peer, and the window would then be too large for the link
   */
  constructor(clock: Clock, channel: Channel, queue: BatchQueue, hello: PubSubHello, roundTripMs?: number) {
    this.channel = channel
    this.#queue = queue
    this.#window = new LinkWindow(
      clock,
      () => new Promise<number>((answer) => this.#answers.push(answer)),
      WINDOW,
    )
    if (roundTripMs !== undefined) this.#window.measured(roundTripMs)
    this.#ask()
    this.#send([encodePubSubMessage({ $case: 'hello', value: hello })])
  }

  /** On a stream, pieces wait for the answer to the hello. On a socket they need not, because the receiver has answered on the stream. */
  get mayWrite(): boolean {
    return this.isOpen || this.channel.isSocket === true
  }

  get roundTripMs(): number {
    return this.#window.roundTripMs
  }

  /** Whether a receipt was requested, and has not arrived yet. */
  get isAsking(): boolean {
    return this.#answers.length > 0
  }

  /** Whether another channel could take over without a delay: all that was sent has arrived, or is little enough to be sent again. */
  get isReplaceable(): boolean {
    const { recordBytes, isOverflowing } = this.#queue
    const isIdle = !this.isAsking && this.#askedEnd >= this.#takenEnd
    return this.#rest.length === 0 && (isIdle || (recordBytes <= WINDOW.leastBytes && !isOverflowing))
  }

  /** A requested receipt has arrived. Receipts come in order, so it answers the oldest open request. */
  answered(clockMs: number): void {
    this.isOpen = true
    this.#answers.shift()?.(clockMs)
  }

  takeInterest(interest: PubSubHint): void {
    if (interest.all) this.wanted = undefined
    else (this.wanted ??= new WantedBuckets()).apply(interest)
    this.#interestVersion = interest.version
    this.write()
  }

  /**
   * Sends the next piece, or the answer to an interest. A receipt costs as much as a message, so it asks for one only after half a window
   * (at most 512 KiB), after a hole, or if somebody waits, as `flush` does.
   *
   * @param asks - asks for a receipt in any case, unless one was already requested for all messages
   */
  write(asks = false): void {
    if (this.#isBusy || this.#isStopped || this.mark === 'sent') return
    if (this.#interestVersion !== undefined) {
      this.#send([encodePubSubMessage({ $case: 'hinted', value: this.#interestVersion })])
      this.#interestVersion = undefined
    } else if (this.mayWrite && this.#window.hasRoom) this.#writePiece(asks)
  }

  /** Leaves the channel open. */
  stop(): void {
    this.#isStopped = true
  }

  #writePiece(asks: boolean): void {
    const queue = this.#queue
    const halfWindow = Math.floor(this.#window.bytes / 2)
    const pieceBytes = Math.min(MAX_PIECE_BYTES, halfWindow)
    const followsHole = this.#rest.length === 0 && this.#takeBatches(pieceBytes)
    // `#takeBatches` takes several batches only if all fit into the piece. So only a single batch may have to be split.
    const [only] = this.#rest
    const more = only !== undefined && only.length > pieceBytes
    const data = more ? [only.subarray(0, pieceBytes)] : this.#rest
    const bytes = data.reduce((sum, { length }) => sum + length, 0)
    this.#rest = more ? [only.subarray(pieceBytes)] : []
    this.#window.wrote(bytes)
    const wanted = this.isPausing ? this.#takenEnd : asks ? queue.next : queue.awaited
    const isAwaited = !more && this.#askedEnd < wanted && wanted <= queue.next
    const ask =
      isAwaited || followsHole || this.#window.unaskedBytes >= Math.min(halfWindow, MAX_UNASKED_BYTES)
    if (ask) {
      this.#askedEnd = more ? this.#first : queue.next
      this.#ask()
    }
    if (ask || bytes > 0) {
      this.#send([encodePieceHead({ first: this.#first, more, ask }, bytes), ...data])
    } else if (this.mark === 'due' && queue.next === queue.end) {
      this.mark = 'sent'
      this.#send([encodePubSubMessage({ $case: 'end', value: queue.end })])
    }
  }

  /**
   * Takes one batch, and further ones while they fit into the piece. Returns true if it has passed a hole. The number in the next
   * piece shows that to the receiver, even if the piece is empty.
   */
  #takeBatches(pieceBytes: number): boolean {
    const queue = this.#queue
    const { next } = queue
    this.#first = next
    if (this.isPausing || next === queue.end) return false
    for (let batch; (batch = queue.peek()) !== undefined && isHole(batch);) queue.take()
    this.#first = queue.next
    const parts = this.#rest
    for (let bytes = 0, batch; (batch = queue.peek()) !== undefined; queue.take()) {
      bytes += batch.records.length
      if (isHole(batch) || (parts.length > 0 && bytes > pieceBytes)) break
      parts.push(batch.records)
    }
    this.#takenEnd = queue.next
    return this.#first > next
  }

  #ask(): void {
    void this.#window.ask().then(() => this.write())
  }

  #send(parts: readonly Uint8Array[]): void {
    const { channel } = this
    const sent = channel.sendParts?.(parts) ?? channel.send(Buffer.concat(parts))
    this.#isBusy = true
    sent.then(this.#sent, this.#failed)
  }

  readonly #sent = (): void => {
    this.#isBusy = false
    this.write()
  }

  readonly #failed = (error: unknown): void => this.channel.abort(toError(error))
}
