import { readAll } from '../../../base/option-table.ts'
import type { NodeId } from '../../../core/frame.ts'
import { checkName } from '../../lookup/query.ts'
import type { Journal } from './journal.ts'
import {
  recordOfChange,
  recordOfDegraded,
  recordOfLever,
  recordOfLoss,
  recordOfOutlier,
  recordOfProbe,
  recordOfVerdict,
  serviceOf,
} from './records.ts'
import type { Note, Step } from './steps.ts'
import type { HistoryOptions, JournalRecord } from './types.ts'

const DEFAULT_LIMIT = 1_000
const MAX_LIMIT = 10_000
/** The latest time that `Date` supports, ms since the epoch. */
const MAX_TIME_MS = 8.64e15

/** Which records a reader wants. */
export interface Selection {
  /** Undefined: all services. */
  readonly service: string | undefined
  /** Whether verdicts about this node are wanted. */
  readonly hasNode: (node: NodeId) => boolean
  /** Whether isolations, freezes and levers without a service are wanted. */
  readonly hasGeneral: boolean
}

/** Makes a record. Records that are only counted cost no text. */
export type LazyRecord = () => JournalRecord

/** See `Registry.history`. Cost: one pass over the journal. */
export function readHistory(
  journal: Journal,
  service: string | undefined,
  options: HistoryOptions = {},
): readonly JournalRecord[] {
  if (service !== undefined) checkName('The name of the service', service)
  const { since, limit } = readAll({ since: [momentFault, 0], limit: [limitFault, DEFAULT_LIMIT] }, options)
  const isAll = service === undefined
  const items = inOrder(journal.steps(), journal.notes()).filter(({ at }) => at >= since)
  return lastRecords(items, { service, hasNode: () => isAll, hasGeneral: isAll }, limit)
}

/** Why this is not a moment; undefined when it is one. */
export const momentFault = (ms: number): string | undefined =>
  typeof ms === 'number' && ms >= 0 && ms <= MAX_TIME_MS ? undefined : 'must be a time in ms since 1970'

const limitFault = (limit: number): string | undefined =>
  Number.isInteger(limit) && limit >= 1 && limit <= MAX_LIMIT
    ? undefined
    : `must be a whole number from 1 to ${MAX_LIMIT}`

/** Steps and notes in the order in which they happened. */
export const inOrder = (steps: readonly Step[], notes: readonly Note[]): (Step | Note)[] =>
  [...steps, ...notes].sort((a, b) => a.order - b.order)

/** The newest records of these items, oldest first. Frozen. */
export function lastRecords(
  items: readonly (Step | Note)[],
  selection: Selection,
  limit: number,
): readonly JournalRecord[] {
  const records: JournalRecord[] = []
  for (const item of items.toReversed()) {
    if (records.length === limit) break
    const wanted = recordsOf(item, selection).slice(records.length - limit)
    for (const make of wanted.reverse()) records.push(make())
  }
  return Object.freeze(records.reverse())
}

/** The wanted records of a step or a note, oldest first. */
export function recordsOf(item: Step | Note, selection: Selection): LazyRecord[] {
  const { service, hasNode, hasGeneral } = selection
  const isWanted = (name: string): boolean => service === undefined || name === service
  if ('silentMs' in item) return hasNode(item.node) ? [() => recordOfVerdict(item)] : []
  switch (item.kind) {
    case 'services':
      return item.changes
        .filter(({ entry }) => isWanted(entry.key))
        .map((change) => () => recordOfChange(item, change))
    case 'outlier':
    case 'outlier_ended':
      return isWanted(item.service) ? [() => recordOfOutlier(item)] : []
    case 'probe_failed':
      return isWanted(item.service) ? [() => recordOfProbe(item)] : []
    case 'lever_pulled':
    case 'lever_ended': {
      const name = serviceOf(item)
      return (name === undefined ? hasGeneral : isWanted(name)) ? [() => recordOfLever(item)] : []
    }
    case 'loss':
      return service === undefined ? [() => recordOfLoss(item)] : []
    case 'degraded':
    case 'restored':
      return hasGeneral ? [() => recordOfDegraded(item)] : []
    // These steps are kept only so that `why` can rebuild a past state. The history leaves them out, because a verdict
    // or a change of the same moment already tells what happened.
    case 'suspicion':
    case 'host':
    case 'stale':
      return []
  }
}
