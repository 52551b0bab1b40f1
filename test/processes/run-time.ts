import type { ChildCommands } from './child.ts'
import type { Child } from './fleet.ts'

/** The time that an observer took for an event, ms. As in the promises of PROTOCOL.md, its own pauses do not count. */
export const runTimeMs = async (
  observer: Child<ChildCommands>,
  since: number,
  { at }: { readonly at: number },
): Promise<number> => at - since - (await observer.ask('pausedMsBetween', since, at))
