import type { TrackerInternals } from './internals.ts'
import type { Tracker } from './tracker.ts'

/**
 * The node of this process: a tracker together with its internals. The registry, presence and the log each pick what they need
 * of it, and get that once, when they are made.
 */
export interface LocalNode extends TrackerInternals {
  readonly tracker: Tracker
}
