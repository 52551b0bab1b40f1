import { backoff, jittered } from '../../../base/backoff.ts'
import { clearTimeout, setTimeout } from '../../../base/timers.ts'
import { MAX_TIMER_MS } from '../../../base/validation.ts'
import type { ResolvedMesh } from '../options.ts'

/**
 * Who answered at a visit.
 * `stranger`: a node of another group. `connected`: a known node, and a connection stays that nobody needs.
 * `nothing-new`: a known node, or nobody. `skipped`: there was nothing to visit.
 */
export type Visit = 'stranger' | 'connected' | 'nothing-new' | 'skipped'

/** The nodes of a group share the visits. But only some of them may have the seed, so more nodes do not count. */
const MAX_SHARING_NODES = 8
/**
 * Groups usually form when they start. So the pause doubles after each visit without news, up to this many times
 * `maxBackoffMs`, or `memberGraceMs` if that is longer. The latter follows the profile, as the idle traffic does.
 */
const MAX_GROWTH = 4

/**
 * Decides when to ask again who answers at a seed. A load balancer or a virtual IP leads to another node each time, so
 * nodes can join it and still form separate groups. The pauses keep the cost below a tenth of the idle traffic.
 */
export class SeedVisits {
  readonly #firstMs: number
  readonly #longestMs: number
  readonly #nodeCount: () => number
  readonly #visit: () => Promise<Visit>
  #timer: NodeJS.Timeout | undefined
  /** Visits in a row without news. */
  #round = 0
  /** Each of them doubles the pause. Otherwise all nodes of a large cluster would end up connected to each other. */
  #needlessConnections = 0

  /** @param visit - must not reject */
  constructor(
    { maxBackoffMs, memberGraceMs }: ResolvedMesh,
    nodeCount: () => number,
    visit: () => Promise<Visit>,
  ) {
    this.#firstMs = maxBackoffMs
    this.#longestMs = MAX_GROWTH * Math.max(maxBackoffMs, memberGraceMs)
    this.#nodeCount = nodeCount
    this.#visit = visit
  }

  start(): void {
    const sharedMs =
      Math.min(MAX_SHARING_NODES, this.#nodeCount()) * backoff(this.#firstMs, this.#longestMs, this.#round)
    const pauseMs = jittered(backoff(sharedMs, MAX_TIMER_MS, this.#needlessConnections), Math.random())
    this.#timer = setTimeout(() => void this.#run(), pauseMs).unref()
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  async #run(): Promise<void> {
    const visit = await this.#visit()
    if (visit === 'connected') this.#needlessConnections++
    const isRestart = visit === 'stranger' || visit === 'skipped'
    this.#round = isRestart ? 0 : this.#round + 1
    if (this.#timer !== undefined) this.start()
  }
}
