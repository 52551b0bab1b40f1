import { OTHER_COPY } from '../base/copies.ts'
import { argumentError, hasMethods, isRecord } from '../base/validation.ts'
import { internalsOf, type TrackerInternals } from './internals.ts'
import { Tracker } from './tracker.ts'

/**
 * The node of this process: a tracker together with its internals. The registry, presence and the log each pick what they need
 * of it, and get that once, when they are made.
 */
export interface LocalNode extends TrackerInternals {
  readonly tracker: Tracker
}

/** The node of a tracker or a registry that a program has passed. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function localNodeOf(node: unknown): LocalNode {
  const tracker = isRecord(node) && 'tracker' in node ? node['tracker'] : node
  if (tracker instanceof Tracker) return { ...internalsOf(tracker), tracker }
  if (hasMethods(tracker, ['track', 'getByKey', 'nodes']))
    throw argumentError('The node', node, `it ${OTHER_COPY}`)
  throw argumentError('The node', node, 'must be a tracker or a registry. Did you forget an await?')
}
