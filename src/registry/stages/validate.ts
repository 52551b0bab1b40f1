import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { Diff } from '../../tracker/types.ts'
import { readEntry, SERVICE_TOPIC, type ServiceEntry } from '../definition/instance.ts'
import type { ServiceChange } from '../state/service-changes.ts'

/**
 * Converts a diff to changes of services. An update from an invalid service to a valid one counts as `up`, the
 * reverse as `down`.
 */
export function validate({ leaves, updates, joins }: Diff): ServiceChange[] {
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
