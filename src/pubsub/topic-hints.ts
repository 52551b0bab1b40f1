import { outsideRequests } from '../base/context.ts'
import type { Clock, Timer } from '../base/time/clock.ts'
import type { PubSubHint } from '../wire/pubsub-message.ts'
import { asDifferences, bucketOf } from './buckets.ts'

/** A hint with more would hold up the probes of a slow link. The receiver then wants all messages. */
const MAX_BUCKETS = 16_384
/** Buckets without a topic are taken back once in this time, ms. A topic that returns sooner costs no hint. */
const ROUND_MS = 1_000
/** Each hint wakes every sender. Above so many in a round, it is cheaper to want all messages until the topics change less. */
const MAX_HINTS_PER_ROUND = 40
const ALL: PubSubHint = { all: true, added: [], removed: [] }

/** Tells the senders of a receiver which topics have subscribers. */
export class TopicHints {
  readonly #clock: Clock
  readonly #tell: (hint: PubSubHint) => void
  /** The number of topics in each bucket. An empty one stays until the end of the round. */
  readonly #topics = new Map<number, number>()
  readonly #emptied = new Set<number>()
  #added: number[] = []
  #hintsInRound = 0
  #wantsAll = false
  #turn: Timer | undefined
  #round: Timer | undefined

  constructor(clock: Clock, tell: (hint: PubSubHint) => void) {
    this.#clock = clock
    this.#tell = tell
  }

  /** The first hint of a stream. */
  get whole(): PubSubHint {
    const isAll = this.#wantsAll || this.#topics.size > MAX_BUCKETS
    return isAll ? ALL : { all: false, added: asDifferences([...this.#topics.keys()]), removed: [] }
  }

  /** False if no topic of this bucket has a subscriber. */
  mayWant(bucket: number): boolean {
    return this.#topics.has(bucket)
  }

  /** The topic has got its first subscriber. */
  add(topic: string): void {
    const bucket = bucketOf(topic)
    const count = this.#topics.get(bucket)
    this.#topics.set(bucket, (count ?? 0) + 1)
    if (count !== undefined) return
    this.#added.push(bucket)
    this.#turn ??= this.#setTimer(() => this.#tellAdded(), 0)
  }

  remove(topic: string): void {
    const bucket = bucketOf(topic)
    const count = (this.#topics.get(bucket) ?? 1) - 1
    this.#topics.set(bucket, count)
    if (count > 0) return
    this.#emptied.add(bucket)
    this.#beginRound()
  }

  stop(): void {
    this.#turn?.cancel()
    this.#round?.cancel()
    // No further timer is set.
    this.#turn = this.#round = { cancel: () => undefined }
  }

  #tellAdded(): void {
    const added = this.#added
    this.#turn?.cancel()
    this.#turn = undefined
    if (added.length === 0) return
    this.#added = []
    this.#hintsInRound++
    this.#beginRound()
    if (this.#wantsAll) return
    this.#wantsAll = this.#hintsInRound > MAX_HINTS_PER_ROUND || this.#topics.size > MAX_BUCKETS
    this.#tell(this.#wantsAll ? ALL : { all: false, added: asDifferences(added), removed: [] })
  }

  #beginRound(): void {
    this.#round ??= this.#setTimer(() => this.#endRound(), ROUND_MS)
  }

  #endRound(): void {
    this.#tellAdded()
    const removed = [...this.#emptied].filter((bucket) => this.#topics.get(bucket) === 0)
    const isCalm = this.#hintsInRound <= MAX_HINTS_PER_ROUND / 2
    for (const bucket of removed) this.#topics.delete(bucket)
    this.#emptied.clear()
    this.#round = undefined
    this.#hintsInRound = 0
    if (!this.#wantsAll) {
      if (removed.length > 0) this.#tell({ all: false, added: [], removed: asDifferences(removed) })
    } else if (!isCalm) this.#beginRound()
    else if (this.#topics.size <= MAX_BUCKETS / 2) {
      this.#wantsAll = false
      this.#tell(this.whole)
    }
  }

  #setTimer(callback: () => void, ms: number): Timer {
    return outsideRequests(() => this.#clock.setTimer(callback, ms))
  }
}
