import { isRecord } from '../../base/validation.ts'
import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { Diff } from '../../tracker/types.ts'
import { SERVICE_TOPIC } from '../definition/instance.ts'

/**
 * A diff of this node, as its own readers see it. An instance that waits for the entries of the cluster is `starting` only for other
 * nodes, because a probe of this process may call it.
 */
export function ownView(diff: Diff): Diff {
  const { joins, updates, leaves } = diff
  const shown = updates.flatMap((update) => {
    const [entry, previous] = [unheld(update.entry), unheld(update.previous)]
    const onlyEndsHold =
      previous !== update.previous && JSON.stringify(entry.meta) === JSON.stringify(previous.meta)
    return onlyEndsHold ? [] : { ...update, entry, previous }
  })
  return { ...diff, joins: joins.map(unheld), updates: shown, leaves: leaves.map(unheld) }
}

function unheld(entry: Entry<Json>): Entry<Json> {
  if (entry.topic !== SERVICE_TOPIC || !isRecord(entry.meta) || entry.meta['isHeld'] !== true) return entry
  const { state: _state, reason: _reason, isHeld: _isHeld, ...meta } = entry.meta
  return { ...entry, meta }
}
