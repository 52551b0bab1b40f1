import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import type { RecordEdit } from './service-record.ts'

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

/** Keeps the order of the changes of each node. */
export function groupByNode<Change extends Pick<ServiceChange, 'entry'>>(
  changes: readonly Change[],
): ReadonlyMap<NodeId, readonly Change[]> {
  return Map.groupBy(changes, ({ entry }) => entry.node)
}

/** Collects the changes of one node, so that each service is edited once. */
export function groupByName(changes: readonly ServiceChange[]): ReadonlyMap<string, RecordEdit> {
  const edits = new Map<string, RecordEdit>()
  for (const { kind, entry } of changes) {
    if (kind === 'rejected') continue
    const edit = edits.getOrInsertComputed(entry.key, () => ({ replaced: undefined, added: [] }))
    if (kind === 'up') edit.added.push(entry)
    else (edit.replaced ??= new Map()).set(entry.ref, kind === 'down' ? undefined : entry)
  }
  return edits
}
