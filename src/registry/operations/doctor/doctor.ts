import { RollcallError } from '../../../base/errors.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import { inBackground } from '../../../base/time/system.ts'
import { OBEDIENCE_SURVEY_MS } from '../../api/obedience.ts'
import type { RegistryNode } from '../../api/node.ts'
import type { Tracker } from '../../../tracker/tracker.ts'
import type { Survey } from '../../../tracker/views/types.ts'
import { checkGiven, checkSignal } from '../../../base/checks.ts'
import { checkOptions } from '../../../base/validation.ts'
import { freeze } from '../../../tracker/diagnostics/diagnostics.ts'
import { viewOfLever } from '../../api/describe-lever.ts'
import { checkName } from '../../lookup/query.ts'
import type { OutlierRules } from '../../balance/outlier.ts'
import type { Blame } from '../../observers/blame/blame.ts'
import type { Holds } from '../../holds/holds.ts'
import type { LeverDesk } from '../levers/lever-desk.ts'
import { reportOf } from '../levers/reports.ts'
import { findProblems } from './findings.ts'
import { overdueHolds } from './hold-checks.ts'
import { Look, pauseMsOf, type Observation } from './look.ts'
import { instancesOf, ownFacts } from './own-facts.ts'
import { pubsubsOf } from './pubsubs.ts'
import { ServiceCounts } from './service-counts.ts'
import type { Examination, ExamineOptions, PubSubStatus } from './types.ts'
import { LostAddresses } from '../../observers/lost-addresses.ts'
import type { Line } from '../../stages/line.ts'
import type { ServiceIndex } from '../../state/service-index.ts'
import type { UnavailableServices } from '../journal/unavailable.ts'

const MIN_TIMEOUT_MS = 1_000
const MAX_TIMEOUT_MS = 600_000
const DEFAULT_TIMEOUT_MS = 10_000
/** Default time for each known node. Two surveys take a third of the time each. */
const TIMEOUT_PER_NODE_MS = 30
/** In a shorter survey, even healthy nodes may answer too late. */
const MIN_SURVEY_MS = 500
/** Examinations with different timeouts that may run at once. */
const MAX_RUNNING = 4
/** Time between the starts of two examinations. Other nodes would refuse more requests. */
const SPACING_MS = 500

export interface DoctorParts extends Pick<
  RegistryNode,
  'tracker' | 'clock' | 'nodeInfo' | 'views' | 'pubsub'
> {
  readonly index: ServiceIndex
  readonly line: Pick<Line, 'frozen'>
  readonly unavailable: UnavailableServices
  readonly levers: LeverDesk
  readonly calls: Blame
  readonly holds: Pick<Holds, 'services' | 'unevenKeys'>
  readonly outliers: Pick<OutlierRules, 'safeRollouts'>
}

/**
 * Examines the cluster. If the first survey shows a problem, a second one follows after a pause. Only what both show is
 * a finding.
 *
 * An idle, healthy cluster is asked only once. So is any cluster if the timeout is shorter than the pause plus 1 s.
 *
 * What the doctor cannot see:
 *
 * - It compares the size of a service only between nodes on which the service did not change during the pause.
 * - It compares the writes of an owner only if the owner answers.
 * - It tells hosts apart by the addresses that nodes advertise, so a container with its own network is a host.
 * - The address check shows that something listens at a port, but not which process that is.
 * - All views together have at most 6 MiB, and one view at most 1 MiB and 2,000 services. A longer view leaves out healthy
 *   nodes and services first, and counts them in `omitted`.
 */
export class Doctor {
  readonly close: () => void
  readonly #tracker: Tracker
  readonly #clock: Clock
  readonly #views: RegistryNode['views']
  readonly #pubsub: RegistryNode['pubsub']
  readonly #index: ServiceIndex
  readonly #holds: DoctorParts['holds']
  readonly #levers: LeverDesk
  readonly #lost: LostAddresses
  readonly #safeRollouts: boolean
  /** By timeout. Callers with the same timeout share one examination. */
  readonly #running = new Map<number, Promise<Examination>>()
  readonly #runningForPubSubs = new Map<number, Promise<readonly PubSubStatus[]>>()
  #startedAt = -Infinity

  constructor(parts: DoctorParts) {
    const { tracker, clock, views, index, line, unavailable, levers, calls, holds, outliers } = parts
    const counts = new ServiceCounts({ index, unavailable, clock, deadlines: views.deadlines })
    views.useServices(() =>
      Promise.resolve({
        ...counts.view(),
        calls: calls.view(clock.now(), (service, version) => instancesOf(index, service, version).length),
        overdueHolds: overdueHolds(holds.services, clock.now()),
        frozen: line.frozen,
        levers: levers
          .list()
          .filter(({ scope }) => scope === 'node')
          .map(viewOfLever),
        clusterLevers: levers
          .list()
          .filter(({ scope }) => scope === 'cluster')
          .map(reportOf),
        administrators: [...levers.administrators],
      }),
    )
    this.#tracker = tracker
    this.#clock = clock
    this.#views = views
    this.#pubsub = parts.pubsub
    this.#index = index
    this.#holds = holds
    this.#safeRollouts = outliers.safeRollouts
    this.#lost = new LostAddresses(parts)
    this.#levers = levers
    const unfollow = this.#lost.followNodes()
    let firstLook: Timer | undefined
    const lookSoon = (): void => {
      firstLook = inBackground(clock).setTimer(() => void this.#lookForLevers(), pauseMsOf(views.periods))
    }
    tracker.once('node_up', lookSoon)
    this.close = () => {
      unfollow()
      tracker.off('node_up', lookSoon)
      firstLook?.cancel()
    }
  }

  /** See `Registry.examine`. */
  examine(options: ExamineOptions): Promise<Examination> {
    return this.#share(this.#running, options, 1, (timeoutMs) => this.#run(timeoutMs))
  }

  /** See `Registry.pubsubs`. */
  async pubsubs(name: string | undefined, options: ExamineOptions): Promise<readonly PubSubStatus[]> {
    if (name !== undefined) checkName('The name of the pubsub', name)
    const all = await this.#share(this.#runningForPubSubs, options, 1 / 3, async (timeoutMs) => {
      const leftMs = await this.#takeTurn(timeoutMs)
      const look = new Look(await this.#survey(leftMs()))
      return freeze(pubsubsOf(look, this.#tracker.nodes(), (node) => this.#pubsub.endsOf(node)))
    })
    return name === undefined ? all : Object.freeze(all.filter((pubsub) => pubsub.name === name))
  }

  /** An administrator may have restarted. It can release its earlier levers by their ids alone, but returns only those that it knows. */
  async #lookForLevers(): Promise<void> {
    if (this.#tracker.closed || !this.#levers.administrators.has(this.#tracker.id)) return
    this.#levers.noteReports((await this.#views.survey(OBEDIENCE_SURVEY_MS)).views)
  }

  /** Joins the run with the same timeout, or starts one. `share`: the part of the default timeout that a run needs. */
  async #share<Result>(
    running: Map<number, Promise<Result>>,
    options: ExamineOptions,
    share: number,
    run: (timeoutMs: number) => Promise<Result>,
  ): Promise<Result> {
    checkOptions(options, ['timeoutMs', 'signal'])
    checkGiven('timeoutMs', options.timeoutMs, timeoutFault)
    checkSignal(options.signal)
    const { timeoutMs = share * this.#defaultTimeoutMs(), signal } = options
    signal?.throwIfAborted()
    const result = running.getOrInsertComputed(timeoutMs, () => {
      if (running.size < MAX_RUNNING) return run(timeoutMs).finally(() => running.delete(timeoutMs))
      const message = `${MAX_RUNNING} examinations with other timeouts are running: try again later`
      throw new RollcallError('ROLLCALL_LIMIT_EXCEEDED', message)
    })
    return await (signal === undefined ? result : unlessAborted(result, signal))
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
  async #takeTurn(timeoutMs: number): Promise<() => number> {
    const calledAt = this.#clock.now()
    this.#startedAt = Math.max(calledAt, Math.min(this.#startedAt + SPACING_MS, calledAt + timeoutMs / 2))
    if (this.#startedAt > calledAt) await this.#views.deadlines.wait(this.#startedAt - calledAt)
    return () => calledAt + timeoutMs - this.#clock.now()
  }

  async #run(timeoutMs: number): Promise<Examination> {
    const { id, name } = this.#tracker
    const views = this.#views
    const at = this.#clock.wallNow()
    const leftMs = await this.#takeTurn(timeoutMs)
    const pauseMs = pauseMsOf(views.periods)
    const canRepeat = leftMs() >= pauseMs + 2 * MIN_SURVEY_MS
    const first = await this.#survey(canRepeat ? (leftMs() - pauseMs) / 2 : leftMs())
    let survey = first
    let findings = findProblems(first, first)
    const isSuspect = findings.length > 0 || hasPendingDials(first)
    if (isSuspect && canRepeat) {
      await views.deadlines.wait(pauseMs)
      survey = await this.#survey(Math.max(0, leftMs()))
      findings = findProblems(first, survey)
    }
    const tookMs = Math.round(timeoutMs - leftMs())
    const confirmed = canRepeat || !isSuspect
    const reportedLevers = this.#levers.noteReports(survey.views)
    return freeze({
      at,
      by: { id, name },
      tookMs,
      ...withLabels(survey),
      findings,
      reportedLevers,
      confirmed,
    })
  }

  async #survey(timeoutMs: number): Promise<Observation> {
    const tracker = this.#tracker
    if (tracker.closed) throw new RollcallError('ROLLCALL_CLOSED')
    const own = ownFacts(tracker, this.#index, this.#lost.byNode(), this.#safeRollouts)
    const survey = await this.#views.survey(timeoutMs)
    if (this.#tracker.closed) throw new RollcallError('ROLLCALL_CLOSED')
    return { ...survey, own: { ...own, unevenKeys: this.#holds.unevenKeys() } }
  }
}

const timeoutFault = (ms: unknown): string | undefined =>
  typeof ms === 'number' && ms >= MIN_TIMEOUT_MS && ms <= MAX_TIMEOUT_MS
    ? undefined
    : `must be a number from ${MIN_TIMEOUT_MS} to ${MAX_TIMEOUT_MS}`

const hasPendingDials = ({ views }: Survey): boolean =>
  views.some(({ nodes }) => nodes.some(({ dial }) => dial === 'pending'))

/** Replaces the fingerprints of secrets by numbers. So nothing that depends on a secret leaves the members. */
function withLabels({ views, unanswered }: Survey): Survey {
  const fingerprints = [...new Set(views.flatMap(({ options }) => options.secrets ?? []))]
  const labelOf = (fingerprint: string): string => `secret ${fingerprints.indexOf(fingerprint) + 1}`
  const labelled = views.map((view) => ({
    ...view,
    options: { ...view.options, secrets: view.options.secrets?.map(labelOf) ?? null },
  }))
  return { views: labelled, unanswered }
}

function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error)
    signal.addEventListener('abort', abort)
    void promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })
}
