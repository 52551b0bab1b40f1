import type { Change } from './messages.ts'
import type { Row } from './metas.ts'

export const rowsOf = ({ joins, leaves }: Change): Row[] => [...leaves, ...joins]

/**
 * Packs changes into diffs. Changes share a diff unless they touch the same meta, because a client applies all joins before
 * all leaves. If that takes more than `most` diffs, one diff has only their outcome.
 */
export function diffsOf(changes: readonly Change[], most: number): Change[] {
  const diffs: Change[] = []
  const refsOfLast = new Set<string>()
  for (const change of changes) {
    const refs = rowsOf(change).map(({ meta }) => meta.phx_ref)
    let last = diffs.at(-1)
    if (last === undefined || refs.some((ref) => refsOfLast.has(ref))) {
      last = { joins: [], leaves: [] }
      if (diffs.push(last) > most) return outcomeOf(changes)
      refsOfLast.clear()
    }
    for (const row of change.joins) last.joins.push(row)
    for (const row of change.leaves) last.leaves.push(row)
    for (const ref of refs) refsOfLast.add(ref)
  }
  return diffs
}

/** One diff without the metas that came and went, or went and came. None if nothing else has changed. */
function outcomeOf(changes: readonly Change[]): Change[] {
  const [joins, leaves] = [new Map<string, Row>(), new Map<string, Row>()]
  for (const change of changes) {
    const joined = change.joins.map((row) => skipping(row, joins.get(row.meta.phx_ref_prev ?? '')))
    for (const row of change.leaves) if (!joins.delete(row.meta.phx_ref)) leaves.set(row.meta.phx_ref, row)
    for (const row of joined) if (!leaves.delete(row.meta.phx_ref)) joins.set(row.meta.phx_ref, row)
  }
  return joins.size + leaves.size === 0 ? [] : [{ joins: [...joins.values()], leaves: [...leaves.values()] }]
}

/** `phx_ref_prev` must name the meta that the client has, and not one that it never gets. */
function skipping(row: Row, unsent: Row | undefined): Row {
  if (unsent === undefined) return row
  const meta = { ...row.meta }
  const known = unsent.meta.phx_ref_prev
  if (known === undefined) delete meta.phx_ref_prev
  else meta.phx_ref_prev = known
  return { key: row.key, meta }
}
