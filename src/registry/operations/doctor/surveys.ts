import { readAll, SIGNAL, between } from '../../../base/option-table.ts'
import { RollcallError } from '../../../base/errors.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { beforeAbort } from '../../../base/time/waits.ts'
import { freeze } from '../../../tracker/diagnostics/diagnostics.ts'
import { localNodeOf, type LocalNode } from '../../../tracker/local-node.ts'
import type { Tracker } from '../../../tracker/tracker.ts'
import type { Survey } from '../../../tracker/views/types.ts'
import { checkName } from '../../lookup/query.ts'
import { Look, pauseMsOf } from './look.ts'
import { pubsubsOf } from './pubsubs.ts'
import type { ExamineOptions, PubSubStatus } from './types.ts'

const MIN_TIMEOUT_MS = 1_000
const MAX_TIMEOUT_MS = 600_000
const DEFAULT_TIMEOUT_MS = 10_000
/** Default time for each known node. Two surveys take a third of the time each. */
const TIMEOUT_PER_NODE_MS = 30
/** In a shorter survey, even healthy nodes may answer too late. */
export const MIN_SURVEY_MS = 500
/** Examinations with different timeouts that may run at once. */
const MAX_RUNNING = 4
/** Time between the starts of two examinations. Other nodes would refuse more requests. */
const SPACING_MS = 500

const OPTIONS = { timeoutMs: [between(MIN_TIMEOUT_MS, MAX_TIMEOUT_MS)], signal: [SIGNAL] } as const

const byTracker = new WeakMap<Tracker, Surveys>()

export const surveysOf = (tracker: Tracker): Surveys =>
  byTracker.getOrInsertComputed(tracker, () => new Surveys(localNodeOf(tracker)))

/** Paces the surveys of one node, and lets callers with the same timeout share one. It needs no registry. */
export class Surveys {
  readonly #tracker: Tracker
  readonly #clock: Clock
  readonly #views: LocalNode['views']
  readonly #pubsub: LocalNode['pubsub']
  readonly #running = new Map<number, Promise<readonly PubSubStatus[]>>()
  #startedAt = -Infinity

  constructor({ tracker, clock, views, pubsub }: LocalNode) {
    this.#tracker = tracker
    this.#clock = clock
    this.#views = views
    this.#pubsub = pubsub
  }

  /** See `Registry.pubsubs`. */
  async pubsubs(name: string | undefined, options: ExamineOptions): Promise<readonly PubSubStatus[]> {
    if (name !== undefined) checkName('The name of the pubsub', name)
    const all = await this.share(this.#running, options, 1 / 3, async (timeoutMs) => {
      const leftMs = await this.takeTurn(timeoutMs)
      const look = new Look(await this.survey(leftMs()))
      return freeze(pubsubsOf(look, this.#tracker.nodes(), (node) => this.#pubsub.endsOf(node)))
    })
    return name === undefined ? all : Object.freeze(all.filter((pubsub) => pubsub.name === name))
  }

  /** Rejects with `ROLLCALL_CLOSED`. */
  async survey(timeoutMs: number): Promise<Survey> {
    const survey = this.#tracker.closed ? undefined : await this.#views.survey(timeoutMs)
    if (survey === undefined || this.#tracker.closed) throw new RollcallError('ROLLCALL_CLOSED')
    return survey
  }

  /** Joins the run with the same timeout, or starts one. `share`: the part of the default timeout that a run needs. */
  async share<Result>(
    running: Map<number, Promise<Result>>,
    options: ExamineOptions,
    share: number,
    run: (timeoutMs: number) => Promise<Result>,
  ): Promise<Result> {
    const { timeoutMs = share * this.#defaultTimeoutMs(), signal } = readAll(OPTIONS, options)
    signal?.throwIfAborted()
    const result = running.getOrInsertComputed(timeoutMs, () => {
      if (running.size < MAX_RUNNING) return run(timeoutMs).finally(() => running.delete(timeoutMs))
      const message = `${MAX_RUNNING} examinations with other timeouts are running: try again later`
      throw new RollcallError('ROLLCALL_LIMIT_EXCEEDED', message)
    })
    return await (signal === undefined ? result : beforeAbort(result, signal))
  }

  #defaultTimeoutMs(): number {
    const { periods } = this.#views
    // Two surveys and the pause between them must fit. A single request gets half of the time of its survey, so each
    // survey needs two probe time-outs.
    const forPeriods = pauseMsOf(periods) + 4 * periods.probeTimeoutMs + 2 * MIN_SURVEY_MS
    const forNodes = TIMEOUT_PER_NODE_MS * this.#tracker.nodes().length
    return Math.min(MAX_TIMEOUT_MS, Math.max(DEFAULT_TIMEOUT_MS, forPeriods, forNodes))
  }

  /** Waits until other nodes take a further request. Resolves with a function that tells the time that is left. */
  async takeTurn(timeoutMs: number): Promise<() => number> {
    const calledAt = this.#clock.now()
    this.#startedAt = Math.max(calledAt, Math.min(this.#startedAt + SPACING_MS, calledAt + timeoutMs / 2))
    if (this.#startedAt > calledAt) await this.#views.deadlines.wait(this.#startedAt - calledAt)
    return () => calledAt + timeoutMs - this.#clock.now()
  }
}
