import type { SemVer } from 'semver'
import parse from 'semver/functions/parse.js'
import { GenerationCache } from './generation-cache.ts'

export type { SemVer } from 'semver'

/** One comparison of a requirement. */
export interface Term {
  readonly operator: '=' | '!=' | '<' | '<=' | '>' | '>='
  readonly version: SemVer
}

/** Enough for all versions in use in a large fleet. Each takes about 300 bytes. */
const REMEMBERED = 1_000

const remembered = new GenerationCache<string, SemVer>(REMEMBERED)

// `semver` also accepts `v1.2.3`, `= 1.2.3` and outer spaces. Between nodes, a version has one spelling.
const BARE = /^\d\S*$/

/** Parses a full semantic version; undefined when it is not one. The result is cached: do not modify it. */
export function parseVersion(text: string): SemVer | undefined {
  const known = remembered.get(text)
  if (known !== undefined) return known
  const version = BARE.test(text) ? (parse(text) ?? undefined) : undefined
  if (version !== undefined) remembered.set(text, version)
  return version
}

/** Compares two valid versions: negative when `a` is lower. Ignores build metadata. */
export function compareVersions(a: string, b: string): number {
  if (a === b) return 0
  return versionOf(a).compare(versionOf(b))
}

/** Parses a version that was already checked. */
export function versionOf(text: string): SemVer {
  const version = parseVersion(text)
  if (version === undefined) throw new TypeError(`not a version: ${text}`)
  return version
}
