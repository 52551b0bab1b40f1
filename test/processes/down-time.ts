import type { ChildCommands } from './child.ts'
import type { Child } from './fleet.ts'

/**
 * Time until a silent node must be down on an observer, ms. Its own pauses are left out, but it tells only the longest one.
 * After a long one, there may have been more.
 */
export async function maxDownTimeMs(
  observer: Child<ChildCommands>,
  downPeriodMs: number,
  periodMs: number,
): Promise<number> {
  const pausedMs = await observer.ask('worstTickMs')
  return downPeriodMs + periodMs + (pausedMs > 2 * periodMs ? Math.max(downPeriodMs, pausedMs) : pausedMs)
}
