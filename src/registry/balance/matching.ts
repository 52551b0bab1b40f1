import type { Balance } from '../api/lookups.ts'
import type { Instance } from '../api/types.ts'

/** The lookup that chose the instance of a call. Only the instances that it matches are the peers of that one. */
export interface Matching {
  /** `text` is its requirement. */
  readonly query: {
    readonly text: string | undefined
    readonly asksForAll: boolean
    readonly balance: Balance
  }
  /** All instances that it matches now, the highest version first. */
  all(): readonly Instance[]
}

export interface Matches {
  /** The highest first. */
  readonly versions: readonly string[]
  readonly ids: ReadonlySet<string>
  readonly byVersion: ReadonlyMap<string, readonly Instance[]>
}

/** A lookup returns the same list until its service changes. */
const cache = new WeakMap<readonly Instance[], Matches>()

export const matchesOf = (matching: Matching): Matches =>
  cache.getOrInsertComputed(matching.all(), matchesAmong)

function matchesAmong(instances: readonly Instance[]): Matches {
  const byVersion = Map.groupBy(instances, ({ version }) => version)
  return { ids: new Set(instances.map(({ id }) => id)), byVersion, versions: [...byVersion.keys()] }
}
