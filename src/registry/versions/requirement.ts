import Range from 'semver/classes/range.js'
import Version from 'semver/classes/semver.js'
import { isLonger } from '../../core/name.ts'
import { printValue } from '../../base/validation.ts'
import { RollcallError } from '../../base/errors.ts'
import { parseElixir } from './elixir.ts'
import { GenerationCache } from './generation-cache.ts'
import type { PrereleasePolicy } from '../api/lookups.ts'
import { parseVersion } from './version.ts'
import type { SemVer, Term } from './version.ts'

/** Longest requirement, bytes. node-semver's limit for a version is the same. */
const MAX_REQUIREMENT_BYTES = 256

/** Cached requirements per pre-release policy. More than a program contains, few enough to cost little memory. */
const REMEMBERED_REQUIREMENTS = 1_000

/** A compiled requirement. Made by `Requirements`. */
export class Requirement {
  /** The original text. */
  readonly text: string
  readonly #alternatives: readonly (readonly Term[])[]
  readonly #prerelease: PrereleasePolicy

  constructor(text: string, alternatives: readonly (readonly Term[])[], prerelease: PrereleasePolicy) {
    this.text = text
    this.#alternatives = alternatives
    this.#prerelease = prerelease
  }

  /** Ignores build metadata. Allocates nothing. */
  matches(version: SemVer): boolean {
    for (const terms of this.#alternatives) {
      if (holdAll(terms, version) && (this.#prerelease === 'include' || isInvited(terms, version)))
        return true
    }
    return false
  }

  /** Whether it fails to match only because it is a pre-release. */
  leavesOut(version: SemVer): boolean {
    return !this.matches(version) && this.#alternatives.some((terms) => holdAll(terms, version))
  }
}

function holdAll(terms: readonly Term[], version: SemVer): boolean {
  for (const term of terms) {
    if (!holds(term, version)) return false
  }
  return true
}

function holds({ operator, version: bound }: Term, version: SemVer): boolean {
  const order = version.compare(bound)
  switch (operator) {
    case '=':
      return order === 0
    case '!=':
      return order !== 0
    case '<':
      return order < 0
    case '<=':
      return order <= 0
    case '>':
      return order > 0
    case '>=':
      return order >= 0
  }
}

/** npm's rule: a pre-release matches only when a bound is a pre-release of the same major.minor.patch. */
function isInvited(terms: readonly Term[], version: SemVer): boolean {
  if (version.prerelease.length === 0) return true
  for (const { operator, version: bound } of terms) {
    // `!= 2.0.0-rc.1` excludes one pre-release. It does not ask for the others.
    if (operator !== '!=' && bound.prerelease.length > 0 && bound.compareMain(version) === 0) return true
  }
  return false
}

/** Meaning of a bare version such as `2.1.0`. `semver`: any version with the same major number; or a requirement. */
export type Compat = 'semver' | (string & {})

/**
 * Compiles requirements and caches them.
 *
 * A `v` before a version does not count. A text is tried in this order:
 * 1. A bare version (`2.1.0`): `compat` says what it means. Default: `~> 2.0`, any 2.x, also older ones. A bare pre-release
 *    (`2.0.0-rc.1`) also matches itself and later pre-releases.
 * 2. Elixir's grammar: `== != > >= < <= ~>`, `and`, `or`. So `~>` always has Elixir's meaning, not npm's.
 * 3. npm's grammar: `2.1` is 2.1.x, `2` is 2.x, `=2.1.0` is exactly this version, `*` and the empty text are any version.
 *
 * With `include`, a pre-release is an ordinary version, but an upper bound of Elixir's grammar never matches its own
 * pre-releases: neither `< 3.0.0` nor `~> 2.0` matches 3.0.0-rc.1. npm ranges match exactly what node-semver matches with
 * `includePrerelease`. With `exclude`, npm's rule applies to both grammars. Without a policy, each grammar has its own: an npm range
 * excludes, and all else includes, also `*` and the empty text.
 */
export class Requirements {
  readonly #compat: Compat
  readonly #include = new GenerationCache<string, Requirement>(REMEMBERED_REQUIREMENTS)
  readonly #byGrammar = new GenerationCache<string, Requirement>(REMEMBERED_REQUIREMENTS)
  readonly #exclude = new GenerationCache<string, Requirement>(REMEMBERED_REQUIREMENTS)

  /** Throws `ROLLCALL_INVALID_OPTION` when `compat` is not a requirement, or is a bare version itself. */
  constructor(compat: Compat) {
    this.#compat = compat
    if (compat === 'semver') return
    if (typeof compat !== 'string' || parseVersion(compat.trim()) !== undefined) {
      throw new RollcallError(
        'ROLLCALL_INVALID_OPTION',
        `compat is ${JSON.stringify(compat)}: must be 'semver' or a requirement such as '~> 2.1', not a bare version`,
      )
    }
    try {
      this.compile(compat, 'include')
    } catch (cause) {
      throw new RollcallError(
        'ROLLCALL_INVALID_OPTION',
        `compat is ${JSON.stringify(compat)}: must be 'semver' or a valid requirement`,
        {
          cause,
        },
      )
    }
  }

  /** Throws `ROLLCALL_INVALID_REQUIREMENT`, or `ROLLCALL_LIMIT_EXCEEDED` above 256 bytes. */
  compile(text: string, prerelease?: PrereleasePolicy): Requirement {
    const cache =
      prerelease === undefined ? this.#byGrammar : prerelease === 'include' ? this.#include : this.#exclude
    const known = cache.get(text)
    if (known !== undefined) return known
    const requirement = new Requirement(text, ...read(checked(text), this.#compat, prerelease))
    cache.set(text, requirement)
    return requirement
  }
}

function checked(text: unknown): string {
  if (typeof text !== 'string') {
    throw new RollcallError(
      'ROLLCALL_INVALID_REQUIREMENT',
      `A requirement must be a string, not ${printValue(text)}.`,
    )
  }
  if (isLonger(text, MAX_REQUIREMENT_BYTES)) {
    throw new RollcallError(
      'ROLLCALL_LIMIT_EXCEEDED',
      `A requirement must be at most ${MAX_REQUIREMENT_BYTES} bytes long: ${JSON.stringify(text.slice(0, 40))}…`,
    )
  }
  return text
}

type Reading = readonly [alternatives: readonly (readonly Term[])[], prerelease: PrereleasePolicy]

function read(text: string, compat: Compat, prerelease: PrereleasePolicy | undefined): Reading {
  const bare = parseVersion(tidy(text))
  if (bare === undefined) return readRange(text, prerelease)
  return compat === 'semver' ? [sameMajor(bare), prerelease ?? 'include'] : readRange(compat, prerelease)
}

/** Drops the `v` of a tag such as `v2.1.0`, and makes all white space plain. */
const tidy = (text: string): string =>
  text
    .replaceAll(/(?<![\w.+-])v(?=\d)/gi, '')
    .replaceAll(/\s+/g, ' ')
    .trim()

function readRange(text: string, given: PrereleasePolicy | undefined): Reading {
  const elixir = parseElixir(tidy(text))
  if (elixir !== undefined) return [elixir, given ?? 'include']
  if (text.includes('~>')) throw unreadable(text, '~> is followed by major.minor or major.minor.patch')
  const prerelease = given ?? (['*', ''].includes(tidy(text)) ? 'include' : 'exclude')
  try {
    return [fromRange(new Range(tidy(text), { includePrerelease: prerelease === 'include' })), prerelease]
  } catch (cause) {
    throw unreadable(text, 'it is neither an Elixir version requirement nor an npm range', cause)
  }
}

function sameMajor(version: SemVer): readonly (readonly Term[])[] {
  const bound = parseVersion(`${version.major + 1}.0.0-0`)
  // No upper bound exists above the largest major version.
  const below: Term[] = bound === undefined ? [] : [{ operator: '<', version: bound }]
  const major: Term[] = [{ operator: '>=', version: new Version(`${version.major}.0.0`) }, ...below]
  return version.prerelease.length === 0 ? [major] : [major, [{ operator: '>=', version }, ...below]]
}

/** node-semver has already reduced a range to comparisons. A comparison without a version (`*`) is always true. */
function fromRange(range: Range): readonly (readonly Term[])[] {
  return range.set.map((comparators) =>
    comparators.flatMap(({ operator, semver: version }): Term[] =>
      version instanceof Version ? [{ operator: operator === '' ? '=' : operator, version }] : [],
    ),
  )
}

const unreadable = (text: string, rule: string, cause?: unknown): RollcallError =>
  new RollcallError(
    'ROLLCALL_INVALID_REQUIREMENT',
    `Cannot read the requirement ${JSON.stringify(text)}: ${rule}.`,
    {
      cause,
    },
  )
