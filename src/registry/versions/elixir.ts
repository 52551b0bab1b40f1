import { parseVersion } from './version.ts'
import type { SemVer, Term } from './version.ts'

// Tokens in the order of Elixir's lexer: longer operators first; `and` and `or` need spaces around them. Everything else is
// an operand, valid or not.
const TOKENS = / and | or | |[<>]=?|~>|[=!]=|(?:(?![<>]|~>|[=!]=)[^ ])+/g
const OPERATORS = ['==', '!=', '>', '>=', '<', '<=', '~>'] as const
const OPERAND_OF_TILDE = /^(\d+)\.(\d+)(\.\d+)?([-+].*)?$/

type Operator = (typeof OPERATORS)[number]

const isOperator = (token: string): token is Operator => (OPERATORS as readonly string[]).includes(token)

/**
 * Parses a requirement in the grammar of Elixir's `Version`. Returns alternatives; all terms of one alternative must hold.
 * Undefined: the text is not in this grammar.
 *
 * An upper bound (`<`, `~>`) never matches its own pre-releases. In everything else a version is compared as Elixir's
 * `Version.match?` does with its default `allow_pre: true`.
 *
 * An operand without an operator means `==`. As in Elixir, `and` binds tighter than `or`:
 * `a and b or c` is `(a and b) or c`.
 */
export function parseElixir(text: string): readonly (readonly Term[])[] | undefined {
  const tokens = (text.match(TOKENS) ?? []).filter((token) => token !== ' ')
  let current: Term[] = []
  const alternatives = [current]
  for (let at = 0; ; at++) {
    const token = tokens[at]
    if (token === undefined) return undefined
    const operator = isOperator(token) ? token : '=='
    const operand = isOperator(token) ? tokens[++at] : token
    const terms = operand === undefined ? undefined : readCondition(operator, operand)
    if (terms === undefined) return undefined
    current.push(...terms)
    const joiner = tokens[++at]
    if (joiner === undefined) return alternatives
    if (joiner === ' or ') alternatives.push((current = []))
    else if (joiner !== ' and ') return undefined
  }
}

function readCondition(operator: Operator, operand: string): readonly Term[] | undefined {
  if (operator === '~>') return readTilde(operand)
  const version = parseVersion(operand)
  if (version === undefined) return undefined
  if (operator === '<') return [{ operator, version: lowestPrerelease(version) }]
  return [{ operator: operator === '==' ? '=' : operator, version }]
}

/** An upper bound excludes its own pre-releases: `< 3.0.0` means `< 3.0.0-0`. A bound that is a pre-release stays as it is. */
const lowestPrerelease = (version: SemVer): SemVer =>
  version.prerelease.length > 0
    ? version
    : (parseVersion(`${version.major}.${version.minor}.${version.patch}-0`) ?? version)

/** `~> 2.1` is `< 3.0.0-0`, `~> 2.1.0` is `< 2.2.0-0`. The `-0` excludes pre-releases of the upper bound. */
function readTilde(operand: string): readonly Term[] | undefined {
  const [, major, minor, patch, rest = ''] = OPERAND_OF_TILDE.exec(operand) ?? []
  const lower = parseVersion(`${major}.${minor}${patch ?? '.0'}${rest}`)
  if (lower === undefined) return undefined
  const upper = parseVersion(
    patch === undefined ? `${lower.major + 1}.0.0-0` : `${lower.major}.${lower.minor + 1}.0-0`,
  )
  return (
    upper && [
      { operator: '>=', version: lower },
      { operator: '<', version: upper },
    ]
  )
}
