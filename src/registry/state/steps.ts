import type { NodeId } from '../../core/frame.ts'
import type { Diff, Suspicion } from '../../tracker/types.ts'
import { REMOVAL_REASONS, type DegradedReason, type ServiceDownReason } from '../api/events.ts'
import type { ServiceChange } from './service-changes.ts'
import type { StaleStep } from './stale-instances.ts'

/** What caused changes of services: a diff, the option `authorize`, or a lever. */
export interface Cause extends Pick<Diff, 'reason' | 'reasons'> {
  readonly by: 'owner' | 'authorize' | 'lever'
}

/** Instances of one node changed. */
export interface ServicesStep extends Cause {
  readonly kind: 'services'
  readonly node: NodeId
  readonly changes: readonly ServiceChange[]
}

/** Lookups began or ended to prefer other nodes. */
interface SuspicionStep {
  readonly kind: 'suspicion'
  readonly node: NodeId
  readonly before: Suspicion | undefined
}

/** A node turned out to be on another host, or no longer. */
interface HostStep {
  readonly kind: 'host'
  readonly node: NodeId
  readonly wasOther: boolean
}

/** This process began or ended to avoid an instance. */
export interface OutlierStep {
  readonly kind: 'outlier' | 'outlier_ended'
  readonly service: string
  /** Its id. */
  readonly instance: string
}

/** An isolation or a freeze of this node began or ended. */
export interface DegradedStep {
  readonly kind: 'degraded' | 'restored'
  readonly reason: DegradedReason
  /** For `restored`: when it began, ms on the clock. */
  readonly since: number | undefined
}

/** A change of anything that lookups depend on. Each has what it replaced, so it can be undone. */
export type Step = ServicesStep | StaleStep | SuspicionStep | HostStep | OutlierStep | DegradedStep

/** Comes after the index. */
export interface Observer {
  /** Gets all steps of one cause, after the index has applied them. Must not throw. */
  observe(steps: readonly Step[]): void
}

/** The names of the services whose instances these steps have changed, stale ones included. */
export function changedNames(steps: readonly Step[]): ReadonlySet<string> {
  const names = new Set<string>()
  for (const step of steps) {
    if (step.kind === 'services') for (const { entry } of step.changes) names.add(entry.key)
    else if (step.kind === 'stale') for (const { key } of step.replaced) names.add(key)
  }
  return names
}

/** Why an instance is gone. */
export function downReason(
  { why, entry }: Extract<ServiceChange, { readonly kind: 'down' }>,
  { reason, reasons }: Cause,
): ServiceDownReason {
  const own = reasons?.get(entry.ref)
  return why ?? reason ?? REMOVAL_REASONS.find((each) => each === own) ?? 'unregistered'
}
