import { argumentError, printValue } from '../../base/validation.ts'
import { RollcallError } from '../../base/errors.ts'
import type { Parameters } from '../../questions/parameters.ts'

/** Query parameters by name. */
export type QueryString = ReadonlyMap<string, string>

const NONE: QueryString = new Map()

/**
 * Parses the part of a URL after the `?`. Throws `ROLLCALL_INVALID_ARGUMENT` for an unknown or repeated parameter, and for
 * invalid percent-encoding.
 *
 * @param known - names of the parameters that the route accepts.
 */
export function readQueryString(text: string, known: readonly string[]): QueryString {
  if (text === '') return NONE
  const query = new Map<string, string>()
  for (const pair of text.split('&')) {
    if (pair === '') continue
    const at = pair.indexOf('=')
    const name = decode(at < 0 ? pair : pair.slice(0, at))
    if (!known.includes(name)) {
      throw new RollcallError(
        'ROLLCALL_INVALID_ARGUMENT',
        `The query has an unknown parameter ${printValue(name)}: ${ruleFor(known)}`,
      )
    }
    if (query.has(name)) {
      throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', `The query has the parameter ${name} twice`)
    }
    query.set(name, at < 0 ? '' : decode(pair.slice(at + 1)))
  }
  return query
}

const ruleFor = (known: readonly string[]): string =>
  known.length === 0 ? 'this path accepts none' : `must be one of ${known.join(', ')}`

/** The values of these options among the parameters. Undefined when the query has none of them. */
export function readOptions(
  query: QueryString,
  known: Parameters,
): Readonly<Record<string, unknown>> | undefined {
  let options: Record<string, unknown> | undefined
  for (const [name, text] of query) {
    const type = Object.hasOwn(known, name) ? (known[name]?.schema?.type ?? 'string') : undefined
    if (type !== undefined)
      (options ??= {})[name] = type === 'string' ? readText(name, text) : readNumber(name, text)
  }
  return options
}

function readText(name: string, text: string): unknown {
  if (name !== 'metadata') return text
  try {
    return JSON.parse(text)
  } catch {
    throw argumentError('The parameter metadata', text, 'must be JSON, such as {"region":"eu"}')
  }
}

function readNumber(name: string, text: string): number {
  if (/^-?\d+(?:\.\d+)?$/.test(text)) return Number(text)
  throw argumentError(`The parameter ${name}`, text, 'must be a number')
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll('+', ' '))
  } catch {
    throw argumentError('The query', text, 'must be percent-encoded UTF-8')
  }
}
