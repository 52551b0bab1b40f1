import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { Diff } from '../../tracker/types.ts'
import { readEntry, SERVICE_TOPIC } from '../definition/instance.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import { ServiceRecord } from './service-record.ts'
import type { RecordEdit } from './service-record.ts'
import type { Instance } from '../api/types.ts'

/** One change of a service. A diff produces them in this order: leaves, updates, joins. */
export type ServiceChange =
  | { readonly kind: 'up'; readonly entry: ServiceEntry }
  | { readonly kind: 'changed'; readonly entry: ServiceEntry; readonly previous: ServiceEntry }
  | {
      readonly kind: 'down'
      readonly entry: ServiceEntry
      /** Undefined: the diff has the reason. */
      readonly why: 'invalid' | 'unauthorized' | undefined
    }
  | {
      readonly kind: 'rejected'
      readonly entry: Entry<Json>
      readonly code: 'ROLLCALL_SERVICE_INVALID' | 'ROLLCALL_SERVICE_UNAUTHORIZED'
      readonly fault: string
    }

/**
 * Converts a diff to changes of services. An update from an invalid service to a valid one counts as `up`, the
 * reverse as `down`.
 */
export function classify({ leaves, updates, joins }: Diff): ServiceChange[] {
  const changes: ServiceChange[] = []
  // Services of one node often have equal fields, such as their functions.
  let valid: ServiceEntry | undefined
  for (const leave of leaves) {
    if (leave.topic !== SERVICE_TOPIC) continue
    const entry = readEntry(leave, valid)
    if (typeof entry === 'string') continue
    valid = entry
    changes.push({ kind: 'down', entry, why: undefined })
  }
  for (const update of updates) {
    if (update.entry.topic !== SERVICE_TOPIC) continue
    const entry = readEntry(update.entry, valid)
    if (typeof entry !== 'string') valid = entry
    const previous = readEntry(update.previous, valid)
    if (typeof entry === 'string') {
      changes.push(invalid(update.entry, entry))
      if (typeof previous !== 'string') changes.push({ kind: 'down', entry: previous, why: 'invalid' })
    } else if (typeof previous === 'string') changes.push({ kind: 'up', entry })
    else changes.push({ kind: 'changed', entry, previous })
  }
  for (const join of joins) {
    if (join.topic !== SERVICE_TOPIC) continue
    const entry = readEntry(join, valid)
    if (typeof entry !== 'string') valid = entry
    changes.push(typeof entry === 'string' ? invalid(join, entry) : { kind: 'up', entry })
  }
  return changes
}

const invalid = (entry: Entry<Json>, fault: string): ServiceChange => ({
  kind: 'rejected',
  entry,
  code: 'ROLLCALL_SERVICE_INVALID',
  fault,
})

/** Keeps the order of the changes of each node. */
export function groupByNode(
  changes: readonly ServiceChange[],
): ReadonlyMap<NodeId, readonly ServiceChange[]> {
  const byNode = new Map<NodeId, ServiceChange[]>()
  for (const change of changes) {
    const ofNode = byNode.get(change.entry.node)
    if (ofNode === undefined) byNode.set(change.entry.node, [change])
    else ofNode.push(change)
  }
  return byNode
}

/** Records by service name. In a `Map`, `__proto__` is an ordinary name. */
export type Records = Map<string, ServiceRecord>

/**
 * Applies the changes of one node to the records, with at most two edits per service. Returns the names that have no
 * instance any more.
 */
export function editRecords(
  records: Records,
  node: NodeId,
  changes: readonly ServiceChange[],
  toInstance: (entry: ServiceEntry) => Instance,
  revision: number,
): readonly string[] {
  const edits = new Map<string, RecordEdit>()
  for (const change of changes) {
    const { kind, entry } = change
    if (kind === 'rejected') continue
    if (kind === 'up' && !records.has(entry.key)) {
      // Most services have one instance, so it is faster not to collect their changes first.
      const record = new ServiceRecord(toInstance)
      record.edit(node, { replaced: undefined, added: [entry] }, revision)
      records.set(entry.key, record)
      continue
    }
    let edit = edits.get(entry.key)
    if (edit === undefined) {
      edit = { replaced: undefined, added: kind === 'up' ? [entry] : [] }
      edits.set(entry.key, edit)
    } else if (kind === 'up') edit.added.push(entry)
    if (kind === 'up') continue
    edit.replaced ??= new Map()
    edit.replaced.set(entry.ref, kind === 'down' ? undefined : entry)
  }
  const emptied: string[] = []
  for (const [name, edit] of edits) {
    const record = records.get(name)
    record?.edit(node, edit, revision)
    if (record !== undefined && record.size > 0) continue
    // Names that are no longer used must not take memory.
    records.delete(name)
    emptied.push(name)
  }
  return emptied
}
