import type { Clock, Timer } from '../../../base/time/clock.ts'
import { inBackground } from '../../../base/time/system.ts'
import { OBEDIENCE_SURVEY_MS } from '../../api/obedience.ts'
import type { RegistryNode } from '../../api/node.ts'
import type { Tracker } from '../../../tracker/tracker.ts'
import type { Survey } from '../../../tracker/views/types.ts'
import { freeze } from '../../../tracker/diagnostics/diagnostics.ts'
import { viewOfLever } from '../../api/describe-lever.ts'
import type { OutlierRules } from '../../balance/outlier.ts'
import type { Blame } from '../../observers/blame/blame.ts'
import type { Holds } from '../../holds/holds.ts'
import type { LeverDesk } from '../levers/lever-desk.ts'
import { reportOf } from '../levers/reports.ts'
import { findProblems } from './findings.ts'
import { overdueHolds } from './hold-checks.ts'
import { pauseMsOf, type Observation } from './look.ts'
import { instancesOf, ownFacts } from './own-facts.ts'
import { MIN_SURVEY_MS, surveysOf } from './surveys.ts'
import { ServiceCounts } from './service-counts.ts'
import type { Examination, ExamineOptions } from './types.ts'
import { LostAddresses } from '../../observers/lost-addresses.ts'
import type { Line } from '../../stages/line.ts'
import type { ServiceIndex } from '../../state/service-index.ts'
import type { UnavailableServices } from '../journal/unavailable.ts'

export interface DoctorParts extends Pick<RegistryNode, 'tracker' | 'clock' | 'nodeInfo' | 'views'> {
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
  readonly #index: ServiceIndex
  readonly #holds: DoctorParts['holds']
  readonly #levers: LeverDesk
  readonly #lost: LostAddresses
  readonly #safeRollouts: boolean
  /** By timeout. Callers with the same timeout share one examination. */
  readonly #running = new Map<number, Promise<Examination>>()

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
    return surveysOf(this.#tracker).share(this.#running, options, 1, (timeoutMs) => this.#run(timeoutMs))
  }

  /** An administrator may have restarted. It can release its earlier levers by their ids alone, but returns only those that it knows. */
  async #lookForLevers(): Promise<void> {
    if (this.#tracker.closed || !this.#levers.administrators.has(this.#tracker.id)) return
    this.#levers.noteReports((await this.#views.survey(OBEDIENCE_SURVEY_MS)).views)
  }

  async #run(timeoutMs: number): Promise<Examination> {
    const { id, name } = this.#tracker
    const views = this.#views
    const at = this.#clock.wallNow()
    const leftMs = await surveysOf(this.#tracker).takeTurn(timeoutMs)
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
    const own = ownFacts(this.#tracker, this.#index, this.#lost.byNode(), this.#safeRollouts)
    const survey = await surveysOf(this.#tracker).survey(timeoutMs)
    return { ...survey, own: { ...own, unevenKeys: this.#holds.unevenKeys() } }
  }
}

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
