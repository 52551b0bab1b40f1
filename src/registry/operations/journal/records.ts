import { isRecord } from '../../../base/validation.ts'
import { instanceId, stateOf, type ServiceEntry, type ServiceMeta } from '../../definition/instance.ts'
import type { DegradedReason } from '../../api/events.ts'
import { describeLever } from '../../api/describe-lever.ts'
import { downReason } from '../../state/steps.ts'
import type { ServiceChange } from '../../state/service-changes.ts'
import { describeLoss } from './describe-loss.ts'
import type {
  DegradedStep,
  LeverNote,
  LossNote,
  NodeVerdict,
  OutlierStep,
  ProbeNote,
  ServicesStep,
} from './steps.ts'
import type { JournalRecord } from './types.ts'

type Details = Pick<JournalRecord, 'kind' | 'text' | 'from' | 'to' | 'reason'>

/** Puts one change of a step into words. */
export function recordOfChange(step: ServicesStep, change: ServiceChange): JournalRecord {
  const { at, revision, node, nodeName } = step
  const { key: service, incarnation, meta } = change.entry
  const given = isRecord(meta) ? meta['version'] : undefined
  // The version of a rejected entry may be any text.
  const version = change.kind !== 'rejected' && typeof given === 'string' ? given : undefined
  const subject = `${service}${version === undefined ? '' : ` ${version}`} on ${nodeName || node}`
  const { kind, text, ...details } = describeChange(change, step)
  return Object.freeze({
    at,
    revision,
    incarnation,
    kind,
    service,
    instance: instanceId(change.entry),
    ...(version !== undefined && { version }),
    node,
    nodeName,
    ...details,
    text: `${subject} ${text}${step.by === 'lever' ? ', because of a lever' : ''}`,
  })
}

function describeChange(change: ServiceChange, step: ServicesStep): Details {
  switch (change.kind) {
    case 'up': {
      const { meta } = change.entry
      const to = stateOf(meta)
      return { kind: 'service_up', to, ...reasonOf(meta), text: `appeared as ${to}${because(meta)}` }
    }
    case 'changed': {
      const [{ meta }, { meta: was }] = [change.entry, change.previous]
      const [from, to] = [stateOf(was), stateOf(meta)]
      const text =
        from === to
          ? describeFields(change.previous, change.entry)
          : `went from ${from} to ${to}${because(meta)}`
      return { kind: 'service_changed', from, to, ...reasonOf(meta), text }
    }
    case 'down': {
      const reason = downReason(change, step)
      const why = step.reason === reason ? `its node went down (${reason})` : reason
      return { kind: 'service_down', from: stateOf(change.entry.meta), reason, text: `is gone: ${why}` }
    }
    case 'rejected': {
      const reason = change.code === 'ROLLCALL_SERVICE_INVALID' ? 'invalid' : 'unauthorized'
      return { kind: 'service_rejected', reason, text: `was rejected as ${reason}: ${change.fault}` }
    }
  }
}

const reasonOf = ({ reason }: ServiceMeta): Pick<Details, 'reason'> =>
  reason === undefined ? {} : { reason }

const because = (meta: ServiceMeta): string =>
  meta.reason === undefined || meta.reason === stateOf(meta) ? '' : `: ${meta.reason}`

const FIELDS = [
  'version',
  'address',
  'zone',
  'weight',
  'reason',
  'capabilities',
  'functions',
  'timeoutMs',
  'retry',
  'metadata',
] as const satisfies readonly (keyof ServiceMeta)[]

function describeFields(was: ServiceEntry, entry: ServiceEntry): string {
  const differ = (a: unknown, b: unknown): boolean => JSON.stringify(a) !== JSON.stringify(b)
  const changed: string[] = FIELDS.filter((field) => differ(was.meta[field], entry.meta[field]))
  if (differ(was.levers, entry.levers)) changed.push('levers')
  return changed.length === 0 ? 'was written again' : `changed its ${changed.join(', ')}`
}

const EVIDENCE: Readonly<Record<NonNullable<NodeVerdict['reason']>, string>> = {
  silent: 'it was silent for too long',
  refused: 'its port refused a connection',
  left: 'it said goodbye',
  replaced: 'it restarted, or another node answers at its address',
  disallowed: 'the option allow does not list it',
  unanswered: 'it answers no probes, neither of this node nor of others',
  unreachable: 'its connection was lost, and neither this node nor others reach it',
  flooding: 'it exceeds maxWritesPerSecond, maxEntriesPerNode or maxReplicaBytes',
}

const VERDICTS: Readonly<Record<NodeVerdict['kind'], string>> = {
  node_up: 'is up',
  node_down: 'is down',
  node_dead: 'is dead',
  node_purged: 'is forgotten',
  node_suspected: 'is suspected',
  node_flapping: 'is flapping: it went down more than flapLimit times',
  node_recovered: 'is no longer suspected',
}

/** Puts a verdict and its evidence into words. */
export function recordOfVerdict(verdict: NodeVerdict): JournalRecord {
  const { at, revision, incarnation, kind, node, nodeName, reason } = verdict
  const silentMs = Math.round(verdict.silentMs)
  const evidence =
    reason === undefined
      ? ''
      : `: ${EVIDENCE[reason]}. It was last heard ${(silentMs / 1_000).toFixed(1)} s before`
  const text = `${nodeName || node} ${VERDICTS[kind]}${evidence}`
  const common = { at, revision, incarnation, kind, node, nodeName }
  return Object.freeze({ ...common, ...(reason !== undefined && { reason }), silentMs, text })
}

const OUTLIERS: Readonly<Record<NonNullable<OutlierStep['reason']> | OutlierStep['kind'], string>> = {
  outlier: 'is avoided: calls of this process to it failed',
  outlier_ended: 'is no longer avoided',
  suspected: 'has ended its pause after failed calls, but its node is suspected',
  gone: 'is gone, so its failed calls are forgotten',
}

/** Puts the start or the end of an outlier into words. */
export function recordOfOutlier(step: OutlierStep): JournalRecord {
  const { at, revision, incarnation, kind, service, instance, node, nodeName, reason } = step
  const text = `${service} on ${nodeName || node} ${OUTLIERS[reason ?? kind]}`
  const common = { at, revision, incarnation, kind, service, instance, node, nodeName }
  return Object.freeze({ ...common, ...(reason !== undefined && { reason }), text })
}

export function recordOfProbe(note: ProbeNote): JournalRecord {
  const { at, revision, incarnation, kind, service, version, instance, node, nodeName, probe, reason } = note
  const text = `${service} ${version} on ${nodeName || node} fails its ${probe} probe: ${reason}`
  return Object.freeze({
    at,
    revision,
    incarnation,
    kind,
    service,
    version,
    instance,
    node,
    nodeName,
    reason,
    text,
  })
}

export function recordOfLoss({
  at,
  revision,
  incarnation,
  node,
  nodeName,
  run,
  who,
}: LossNote): JournalRecord {
  const { name: pubsub, side, reason, count, firstAt, lastAt } = run
  const kind = side === 'sender' ? 'messages_dropped' : 'messages_lost'
  const text = describeLoss({ ...run, forMs: lastAt - firstAt }, who, run.node && (nodeName || node))
  return Object.freeze({ at, revision, incarnation, kind, pubsub, count, node, nodeName, reason, text })
}

/** Puts the start or the end of a lever into words. */
export function recordOfLever(note: LeverNote): JournalRecord {
  const { at, revision, incarnation, kind, node, nodeName, lever, reason = lever.reason } = note
  const service = serviceOf(note)
  const who = nodeName || node
  const what = `the lever ${lever.id} (${describeLever(lever)})`
  const text =
    kind === 'lever_pulled'
      ? `${who} pulled ${what}: ${reason}`
      : `${what} has ended: ${reason === 'released' ? `released by ${who}` : reason}`
  const common = { at, revision, incarnation, kind, node, nodeName, reason, text }
  return Object.freeze({ ...common, ...(service !== undefined && { service }) })
}

/** The service that a lever names. Undefined: it may act on all. */
export const serviceOf = ({ lever }: LeverNote): string | undefined =>
  'service' in lever ? lever.service : undefined

const DEGRADATIONS: Readonly<Record<DegradedStep['kind'], Readonly<Record<DegradedReason, string>>>> = {
  degraded: {
    isolated: 'is isolated: more than half of the other nodes became silent together',
    frozen: 'is frozen: its lookups do not follow changes',
    behind: 'is behind: its process was suspended or blocked, or the writes of another node do not arrive',
  },
  restored: {
    isolated: 'is no longer isolated',
    frozen: 'is no longer frozen',
    behind: 'is no longer behind',
  },
}

/** Puts the start or the end of a degradation into words. */
export function recordOfDegraded(step: DegradedStep): JournalRecord {
  const { at, revision, incarnation, kind, node, nodeName, reason } = step
  const text = `${nodeName} ${DEGRADATIONS[kind][reason]}`
  return Object.freeze({ at, revision, incarnation, kind, node, nodeName, reason, text })
}
