import { outsideRequests } from '../../base/context.ts'
import type { Timer } from '../../base/time/clock.ts'
import { inBackground } from '../../base/time/system.ts'
import type { RegistryNode } from '../api/node.ts'
import { hashText } from '../balance/hash.ts'
import { instanceId, type ServiceEntry } from '../definition/instance.ts'
import { allClaims } from '../state/claims.ts'
import type { OwnHold } from './own-hold.ts'
import type { Eligibility } from './eligibility.ts'

/**
 * The most holds that are told to move and not released yet. Each move makes the old holder save its state, and the new one load it. So
 * further holds are told only as these are released.
 */
const MAX_OPEN = 32
/** An instance within its `observeMs` gets only a sample of the keys that the hash gives it: about a quarter, and at least 3. */
const SAMPLE = { share: 1 / 4, leastKeys: 3, seed: 0x51ed270b }

/** A second hash of a key, from 0 to 1. The keys with the lowest points form the sample, so all holders choose the same ones. */
const pointOf = (key: string): number => hashText(key, SAMPLE.seed) / 2 ** 32

type MovesParts = Pick<RegistryNode, 'tracker' | 'clock' | 'afterEvents'>

interface HeldService {
  readonly name: string
  readonly holds: readonly OwnHold[]
}

/** Tells the movable holds of one service to end when the hash gives their keys to another instance. */
export class Moves {
  readonly #parts: MovesParts
  readonly #service: HeldService
  readonly #eligibility: Pick<Eligibility, 'map' | 'movesTo'>
  readonly #tell: (hold: OwnHold, target: ServiceEntry) => void
  /** Told to move, and not released yet. */
  readonly #open = new Set<OwnHold>()
  /** These may have to move. Each is checked when its turn has come. */
  #waiting = new Set<OwnHold>()
  /**
   * The highest point in the sample of each instance, by its id. It is computed only once: a key that has moved may be released and lose
   * its claim, and a new computation would then move another key in its place.
   */
  readonly #samples = new Map<string, number>()
  #timer: Timer | undefined
  #isOutdated = false
  #isStopped = false

  constructor(
    parts: MovesParts,
    service: HeldService,
    eligibility: Pick<Eligibility, 'map' | 'movesTo'>,
    tell: (hold: OwnHold, target: ServiceEntry) => void,
  ) {
    this.#parts = parts
    this.#service = service
    this.#eligibility = eligibility
    this.#tell = tell
  }

  /** The hash, or what an instance takes, may have changed. */
  reviewSoon(): void {
    this.#isOutdated = true
    this.#goOnSoon()
  }

  released(hold: OwnHold): void {
    this.#waiting.delete(hold)
    if (this.#open.delete(hold) && this.#waiting.size > 0) this.#goOnSoon()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /**
   * Continues in a later turn of the event loop. If holders release at once, all keys would otherwise move in one turn, and block the
   * process.
   */
  #goOnSoon(): void {
    const { clock, afterEvents } = this.#parts
    const goOn = (): void => afterEvents(() => this.#goOn())
    if (!this.#isStopped) this.#timer ??= outsideRequests(() => inBackground(clock).setTimer(goOn, 0))
  }

  #goOn(): void {
    this.#timer = undefined
    if (this.#isOutdated) this.#findWaiting()
    let room = MAX_OPEN - this.#open.size
    for (const hold of this.#waiting) {
      if (room === 0 || this.#isStopped) return
      this.#waiting.delete(hold)
      const target = this.#targetOf(hold)
      if (target === undefined) continue
      room--
      this.#open.add(hold)
      this.#tell(hold, target)
    }
  }

  #findWaiting(): void {
    this.#isOutdated = false
    for (const id of this.#samples.keys()) if (!this.#eligibility.map.ready.has(id)) this.#samples.delete(id)
    this.#waiting = new Set(this.#service.holds.filter((hold) => this.#targetOf(hold) !== undefined))
  }

  /** Undefined if the hold stays for now. */
  #targetOf({ key, ref, isMovable, notice }: OwnHold): ServiceEntry | undefined {
    const owner = isMovable && notice === undefined ? this.#eligibility.map.ownerOf(key) : undefined
    if (owner === undefined || (owner.node === this.#parts.tracker.id && owner.ref === ref)) return undefined
    const moves = this.#eligibility.movesTo(owner)
    return moves === 'all' || (moves === 'sample' && pointOf(key) <= this.#sampleOf(owner))
      ? owner
      : undefined
  }

  #sampleOf(instance: ServiceEntry): number {
    return this.#samples.getOrInsertComputed(instanceId(instance), () => {
      const { map } = this.#eligibility
      const claims = allClaims(this.#parts.tracker, this.#service.name)
      const share = claims.filter(({ key, isMovable }) => isMovable && map.ownerOf(key) === instance)
      const points = share.map(({ key }) => pointOf(key)).sort((a, b) => a - b)
      return Math.max(SAMPLE.share, points[SAMPLE.leastKeys - 1] ?? 1)
    })
  }
}
