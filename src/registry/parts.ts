import type { RollcallError } from '../base/errors.ts'
import type { Clock } from '../base/time/clock.ts'
import { inBackground } from '../base/time/system.ts'
import type { RegistryNode } from './api/node.ts'
import { CallTracker } from './balance/call-tracker.ts'
import { Holds } from './holds/holds.ts'
import { Dependents } from './lifecycle/dependents.ts'
import { Lifecycle } from './lifecycle/lifecycle.ts'
import { StopRequests } from './lifecycle/stop-requests.ts'
import { Lookups } from './lookup/lookups.ts'
import type { QueryContext } from './lookup/query.ts'
import { Announcer } from './observers/announcer.ts'
import { AuditTrail } from './observers/audit-trail.ts'
import { Blame } from './observers/blame/blame.ts'
import type { Outlet } from './observers/outlet.ts'
import type { RegistryLog } from './observers/registry-log.ts'
import { Doctor } from './operations/doctor/doctor.ts'
import { Journal } from './operations/journal/journal.ts'
import { UnavailableServices } from './operations/journal/unavailable.ts'
import { LeverDesk } from './operations/levers/lever-desk.ts'
import { Overlay } from './operations/levers/overlay.ts'
import type { ResolvedRegistryBehaviour } from './options.ts'
import { Drain } from './registration/drain.ts'
import { Registrations } from './registration/registrations.ts'
import { Authorizer } from './stages/authorizer.ts'
import { Line } from './stages/line.ts'
import { followTracker } from './stages/tracker-causes.ts'
import { claimsIn } from './state/claims.ts'
import { ServiceIndex } from './state/service-index.ts'
import { Watches } from './watch/watches.ts'

/** The parts that do the work of a registry. Only this class knows both the core and the operations above it. */
export class RegistryParts {
  readonly local: RegistryNode
  readonly clock: Clock
  readonly queries: QueryContext
  readonly index: ServiceIndex
  readonly line: Line
  readonly calls: CallTracker
  readonly lookups: Lookups
  readonly watches: Watches
  readonly announcer: Announcer
  readonly registrations: Registrations
  readonly dependents: Dependents
  readonly lifecycle: Lifecycle
  readonly stopRequests: StopRequests
  readonly holds: Holds
  readonly journal: Journal
  readonly unavailable: UnavailableServices
  readonly levers: LeverDesk
  readonly doctor: Doctor
  readonly log: RegistryLog
  readonly #audit: AuditTrail
  #unfollow: () => void = () => undefined

  constructor(local: RegistryNode, options: ResolvedRegistryBehaviour, outlet: Outlet) {
    const { tracker, clock } = local
    const { queries, log } = options
    this.local = local
    this.clock = clock
    this.queries = queries
    this.log = log
    // No two lives of a node share an incarnation, and no two nodes share an id.
    const epoch = `${tracker.id}/${this.incarnation}`

    const index = (this.index = new ServiceIndex(
      clock,
      (name) => this.announcer.returnsStale(name),
      claimsIn(local),
    ))
    const authorizer = new Authorizer(options.authorize, local)
    const overrides = new Overlay(index, clock, () => this.levers.apply())
    const line = (this.line = new Line({ ...local, authorizer, overrides, index }))
    const audit = (this.#audit = new AuditTrail({ tracker, clock, nodes: index.nodes, outlet }))
    const core = { ...options, ...local, epoch, index, line, authorizer, overrides, audit, outlet }

    this.calls = new CallTracker({
      // Calls may outlast the node, and their results must not keep the process alive.
      clock: inBackground(clock),
      rules: options.outliers,
      isGone: (service) => core.index.get(service) === undefined,
      isInDoubt: (node) => tracker.suspicionOf(node) !== undefined || local.nodeInfo(node)?.status === 'down',
      changed: (service, instance, isOutlier) =>
        line.avoid({ kind: isOutlier ? 'outlier' : 'outlier_ended', service, instance }),
      touched: (service) => index.touch(service),
      rerouted: () => this.lookups.tellFollowers(),
    })
    const blame = new Blame(this.calls, options.outliers, log, (node) => tracker.silenceOf(node))
    this.calls.listener = blame
    this.lookups = new Lookups({ ...core, calls: this.calls })
    this.watches = new Watches(core)
    this.announcer = new Announcer(core)
    this.dependents = new Dependents(tracker)
    const drain = new Drain(clock, log)
    const registrations = (this.registrations = new Registrations({
      ...options,
      ...local,
      drain,
      incarnation: () => this.incarnation,
      probeFailed: (instance, run, isVerdict) => {
        log.probeFailed(instance, run, isVerdict)
        // Later failures change the instance, which the journal records anyway.
        if (isVerdict && instance.state === 'starting') this.journal.probeFailed(instance, run)
      },
      probed: (instance, run) => outlet.dispatch('service_probed', { instance, run }),
      failed: (instance, run) => outlet.dispatch('service_unhealthy', { instance, run }),
      takeSample: (service, ref) => this.holds.takeSample(service, ref),
      areKeysPinned: (service) => this.holds.areKeysPinned(service),
    }))

    this.lifecycle = new Lifecycle({
      tracker,
      clock,
      log,
      drain,
      registrations,
      dependents: this.dependents,
      leave: (reason) => this.#leave(reason),
      pubsub: this.local.pubsub,
      hasOpenHolds: () => this.holds.hasOpen,
      forget: () => this.#forget(),
      beforeEnd: () => this.stopRequests.dropIdleListeners(),
    })
    this.stopRequests = new StopRequests(this.lifecycle, registrations, clock)
    this.holds = new Holds({
      ...core,
      calls: this.calls,
      majority: this.lookups.majority,
      lifecycle: this.lifecycle,
      registrations,
      graceMs: () => this.stopRequests.graceMs,
      flushSoon: () => registrations.flushAfterTurn(),
    })

    const journal = (this.journal = new Journal(core))
    const unavailable = (this.unavailable = new UnavailableServices(index, clock))
    this.levers = new LeverDesk({ ...core, overlay: overrides, journal, registrations })
    this.doctor = new Doctor({ ...core, unavailable, calls: blame, levers: this.levers, holds: this.holds })
  }

  /** The present incarnation of this node. */
  get incarnation(): number {
    return this.local.nodeInfo(this.local.tracker.id)?.incarnation ?? 0
  }

  /** See `registry.revision`. */
  get revision(): number {
    return this.index.revision
  }

  start(): void {
    this.log.follow(this.local, this)
    this.journal.start()
    this.#unfollow = followTracker(this.local, this.line, (reason) => {
      if (reason.code === 'ROLLCALL_IDENTITY_CONFLICT') this.log.identityConflict(reason)
      this.lifecycle.trackerClosed(reason)
    })
    // Whatever a listener asks agrees with its event, because the announcer is the last.
    this.line.start([this.journal, this.unavailable, this.lookups, this.holds, this.watches, this.announcer])
    this.lookups.majority.start()
    this.holds.start()
    this.#audit.start()
    this.levers.start()
  }

  /** Closes the tracker and all parts. Those who still wait for an instance get `reason`. */
  async #leave(reason: RollcallError): Promise<void> {
    this.#audit.stop()
    this.lookups.rejectWaiters(reason)
    this.watches.close()
    this.holds.close()
    await this.local.tracker.close()
    this.levers.stop()
    this.doctor.close()
    this.#unfollow()
    this.lookups.majority.stop()
    this.journal.stop()
    this.unavailable.clear()
    this.log.stop()
    this.registrations.end()
  }

  /** Drops what lookups read. */
  #forget(): void {
    this.calls.clear()
    this.line.stop()
  }
}
