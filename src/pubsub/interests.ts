import { outsideRequests } from '../base/context.ts'
import type { Clock, Timer } from '../base/time/clock.ts'
import type { PubSubHint } from '../wire/pubsub-message.ts'
import { asDifferences, bucketOf } from './buckets.ts'

/** An interest with more buckets would delay the probes on a slow link. Above it, the receiver asks for all messages. */
const MAX_BUCKETS = 16_384
/**
 * A receiver that asks for all returns to interests at this many buckets. It is below `MAX_BUCKETS`, or a count near that limit would
 * switch back and forth, and send the whole list in each round.
 */
const RESUME_BUCKETS = 15_000
/** The length of a round, ms. Buckets without subscribers are removed only at its end, so a quick resubscription sends no interest. */
const ROUND_MS = 1_000
/** Each interest wakes every sender. Above so many in a round, it is cheaper to want all messages until the topics change less. */
const MAX_INTERESTS_PER_ROUND = 40

/** Tells the senders of a receiver which topics have subscribers, so that they can leave out the others. */
export class Interests {
  /** Rises whenever the receiver wants more than before. An interest follows by the end of the turn. */
  version = 0
  readonly #clock: Clock
  readonly #tell: (interest: PubSubHint) => void
  /** The number of topics in each bucket. An empty one stays until the end of the round. */
  readonly #topics = new Map<number, number>()
  readonly #emptied = new Set<number>()
  #added: number[] = []
  #interestsInRound = 0
  #isEnabled = false
  #isAboveLimits = false
  #turn: Timer | undefined
  #round: Timer | undefined

  constructor(clock: Clock, tell: (interest: PubSubHint) => void) {
    this.#clock = clock
    this.#tell = tell
  }

  /** The interest with all wanted buckets, with which a stream begins. Undefined while the receiver wants all messages. */
  get whole(): PubSubHint | undefined {
    const isAll = !this.#isEnabled || this.#isAboveLimits || this.#topics.size > MAX_BUCKETS
    return isAll ? undefined : this.#interestOf([...this.#topics.keys()], [])
  }

  /** While it is not enabled, the receiver wants all. */
  enable(isEnabled: boolean): void {
    if (isEnabled === this.#isEnabled) return
    this.#isEnabled = isEnabled
    this.#isAboveLimits = this.#topics.size > MAX_BUCKETS
    this.#added = []
    this.#tellWhole()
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
    if (count !== undefined || !this.#isEnabled) return
    if (!this.#isAboveLimits) this.version++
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
    // These placeholders keep `??=` from setting another timer.
    this.#turn = this.#round = { cancel: () => undefined }
  }

  #tellAdded(): void {
    const added = this.#added
    this.#turn?.cancel()
    this.#turn = undefined
    if (added.length === 0) return
    this.#added = []
    this.#interestsInRound++
    this.#beginRound()
    if (this.#isAboveLimits) return
    this.#isAboveLimits = this.#interestsInRound > MAX_INTERESTS_PER_ROUND || this.#topics.size > MAX_BUCKETS
    if (this.#isAboveLimits) this.#tellWhole()
    else this.#tell(this.#interestOf(added, []))
  }

  #tellWhole(): void {
    this.#tell(this.whole ?? { all: true, added: [], removed: [], version: ++this.version })
  }

  #interestOf(added: readonly number[], removed: readonly number[]): PubSubHint {
    return { all: false, added: asDifferences(added), removed: asDifferences(removed), version: this.version }
  }

  #beginRound(): void {
    this.#round ??= this.#setTimer(() => this.#endRound(), ROUND_MS)
  }

  #endRound(): void {
    this.#tellAdded()
    const removed = [...this.#emptied].filter((bucket) => this.#topics.get(bucket) === 0)
    const isCalm = this.#interestsInRound <= MAX_INTERESTS_PER_ROUND / 2
    for (const bucket of removed) this.#topics.delete(bucket)
    this.#emptied.clear()
    this.#round = undefined
    this.#interestsInRound = 0
    if (!this.#isEnabled) return
    if (!this.#isAboveLimits) {
      if (removed.length > 0) this.#tell(this.#interestOf([], removed))
    } else if (!isCalm) this.#beginRound()
    else if (this.#topics.size <= RESUME_BUCKETS) {
      this.#isAboveLimits = false
      this.#tellWhole()
    }
  }

  #setTimer(callback: () => void, ms: number): Timer {
    return outsideRequests(() => this.#clock.setTimer(callback, ms))
  }
}
