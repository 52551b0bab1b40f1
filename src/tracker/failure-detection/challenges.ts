import { BoundedMap } from '../../base/bounded-map.ts'
import { SLOW, type Load } from '../../base/time/load.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Member } from '../../core/life/member.ts'
import { OF_DOWN_PERIOD } from '../../core/life/deadlines.ts'
import type { Membership } from '../../core/membership.ts'
import { isLarge } from '../../core/scale.ts'
import { encodeBeatRequest, encodeHint, kindOf, type Hint } from '../../wire/gossip.ts'
import type { Broadcaster } from '../gossip/broadcaster.ts'
import type { RepairQueue } from '../gossip/repair-queue.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/** A beat repeats each challenge modulo this number, so that an answer takes only 4 bytes. */
const NUMBERS = 2 ** 32
/** Own challenges whose answers still count. The repair queue sends no more than this in one down period. */
const REMEMBERED = 128
/** Up to so many nodes get a challenge each. For more, one beat request costs less. */
const FEW_CHALLENGES = 2
/** A challenge and an answer wait for about this time for each known node, so that one message serves many, ms. */
const COLLECT_MS_PER_NODE = 2
/** Answers that a node sends in a row. Further ones are an eighth of `downPeriodMs` apart. */
const ANSWERS_AT_ONCE = 3
/** Load lengthens the wait for an answer by at most so many eighths of `downPeriodMs`. */
const MAX_EXTRA_STEPS = 4

export interface ChallengePorts {
  readonly load: Load
  readonly queue: RepairQueue
  readonly broadcaster: Pick<Broadcaster, 'send' | 'answerChallenge'>
  /** The author has sent a beat request, which this node must answer with a beat. */
  readonly requested: (author: NodeId) => void
}

/**
 * A challenge is a random number that a node has to repeat. The answer proves that the node lived after the number was drawn.
 * Only the node that drew it knows when that was, so each observer sends its own, and one beat answers them all.
 */
export class Challenges {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #ports: ChallengePorts
  readonly #drawnAt = new BoundedMap<number, number>(REMEMBERED)
  /** The nodes whose challenges wait in the queue. */
  readonly #waiting = new Set<NodeId>()
  readonly #answers: TokenBucket
  #requestedAt = -Infinity
  #answerAt = -Infinity

  constructor(options: ResolvedTrackerOptions, membership: Membership, ports: ChallengePorts) {
    const stepSeconds = (OF_DOWN_PERIOD.step * options.downPeriodMs) / 1_000
    this.#options = options
    this.#membership = membership
    this.#ports = ports
    this.#answers = new TokenBucket(1 / stepSeconds, ANSWERS_AT_ONCE * stepSeconds)
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /**
   * How much longer than for a probe this node waits for the answer of a returning node, ms. That node is busy with its handshakes. Without
   * the extra time, all observers in a large cluster would give up together, and each would flood the cluster with a challenge.
   */
  get extraWaitMs(): number {
    const steps = isLarge(this.#membership.counts)
      ? Math.min(MAX_EXTRA_STEPS, 1 + this.#ports.load.stretch)
      : 0
    return steps * OF_DOWN_PERIOD.step * this.#options.downPeriodMs
  }

  /** A new number, for a message that is sent now. */
  draw(): number {
    const number = 1 + Math.floor(this.#options.random.next() * (NUMBERS - 1))
    this.#drawnAt.set(number, this.#now)
    return number
  }

  /** When this node sent the latest of these challenges. Undefined if none of them is its own. */
  sentAt(numbers: readonly number[]): number | undefined {
    let latest: number | undefined
    for (const number of numbers) {
      const at = this.#drawnAt.get(number)
      if (at !== undefined) latest = Math.max(at, latest ?? at)
    }
    return latest
  }

  /** Challenges a node that is down, unless it returns first. */
  send(node: NodeId): void {
    const { queue, broadcaster } = this.#ports
    this.#waiting.add(node)
    const send = (): boolean => {
      const isOneOfMany = this.#waiting.delete(node) && this.#waiting.size >= FEW_CHALLENGES
      const member = this.#membership.get(node)
      if (member === undefined || !this.#needsChallenge(member)) return false
      const hint = { node, incarnation: member.lastBeat.incarnation }
      if (isOneOfMany) this.#challengeAll()
      else void broadcaster.send(encodeHint({ ...hint, challenge: this.draw() }))
      return true
    }
    queue.add({ kind: 'challenge', subject: `challenge ${node}`, delayMs: this.#collectMs(), send })
  }

  /** Challenges all nodes with a beat request. Calls at the same moment share one message. */
  sendToAll(): void {
    const send = (): boolean => {
      this.#challengeAll()
      return true
    }
    this.#ports.queue.add({ kind: 'challenge', subject: 'challenge all', delayMs: 0, send })
  }

  receiveRequest(author: NodeId, challenge: number | undefined): void {
    this.#ports.requested(author)
    if (challenge !== undefined) this.#answer(challenge)
  }

  /** Another node has challenged this one, or all nodes. */
  #answer(challenge: number): void {
    const { load, broadcaster } = this.#ports
    if (this.#now >= this.#answerAt) {
      this.#answerAt = this.#now + Math.max(this.#collectMs(), this.#answers.waitMs(1, this.#now))
      this.#answers.take(1, this.#answerAt)
    }
    // An urgent beat takes every path. Under load the answer is a plain one, because such beats of all nodes would keep
    // a slow cluster slow.
    const kind = load.stretch < SLOW ? 'urgent' : 'plain'
    broadcaster.answerChallenge(challenge % NUMBERS, this.#answerAt - this.#now, kind)
  }

  /**
   * A hint about this node has a challenge. The answer is also sent as a hint, which tells the other nodes that a refused dial
   * proves nothing. If they were told of its death, they are about to dial it, so they get the answer at once.
   */
  answerHint(hint: Hint, challenge: number): void {
    const { node, incarnation } = hint
    this.#answer(challenge)
    const send = (): boolean => {
      void this.#ports.broadcaster.send(encodeHint({ node, incarnation, challenge }))
      return true
    }
    const delayMs = kindOf(hint) === 'lost' ? undefined : this.#answerAt - this.#now
    this.#ports.queue.add({ kind: 'answer', subject: 'answer', delayMs, send })
  }

  get #isRequestOpen(): boolean {
    const timeoutMs = this.#options.probeTimeoutMs * this.#ports.load.stretch
    return this.#now < this.#requestedAt + timeoutMs + this.extraWaitMs
  }

  #challengeAll(): void {
    const challenge = this.draw()
    this.#requestedAt = this.#now
    this.#ports.requested(this.#options.transport.id)
    void this.#ports.broadcaster.send(encodeBeatRequest(challenge))
  }

  /** False if the node has returned, or if its answer to the last beat request would count and may still come. */
  #needsChallenge({ life }: Member): boolean {
    if (life.is !== 'down' && life.is !== 'dead') return false
    return !this.#isRequestOpen || this.#requestedAt < life.since
  }

  #collectMs(): number {
    const { random, downPeriodMs } = this.#options
    const ms = COLLECT_MS_PER_NODE * this.#membership.size * this.#ports.load.stretch
    return Math.min(ms, (OF_DOWN_PERIOD.step * downPeriodMs) / 2) * (1 + random.next())
  }
}
