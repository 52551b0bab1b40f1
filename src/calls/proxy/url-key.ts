import { HttpError } from '../../http/responses/problem.ts'

/** The part of a URL that has the key of a request. */
export interface UrlKey {
  /** For messages: `the query parameter doc`. */
  readonly place: string
  /**
   * Returns the decoded key, or '' if there is none. Throws if the instance could read another key than the proxy.
   *
   * @param target - path and query
   */
  read(target: string): string
}

/** The key is a parameter of the query. As in `URLSearchParams`, `+` is a space, and the name may be encoded too. */
export function keyInQuery(name: string): UrlKey {
  const place = `the query parameter ${name}`
  const read = (target: string): string => {
    const [, query = ''] = /^[^?#]*\?([^#]*)/.exec(target) ?? []
    const [pair = '', second] = query
      .replaceAll('+', ' ')
      .split('&')
      .filter((each) => decode(each.split('=', 1)[0] ?? '') === name)
    // Some servers take the first value, and others the last.
    if (second !== undefined) throw keyError(`must have ${place} only once`)
    return decodeKey(pair.replace(/^[^=]*=?/, ''), place)
  }
  return { place, read }
}

/** The key is a segment of the path. `number` is 1 for the first segment after `prefix`. */
export function keyInPath(prefix: string, number: number): UrlKey {
  const place = `segment ${number} of the path after ${prefix || '/'}`
  const read = (target: string): string => {
    const [rest = ''] = target.slice(prefix.length).split(/[?#]/, 1)
    return decodeKey(rest.split('/')[number] ?? '', place)
  }
  return { place, read }
}

export const keyError = (rule: string): HttpError =>
  new HttpError('ROLLCALL_INVALID_ARGUMENT', 400, `The request ${rule}`)

function decodeKey(text: string, place: string): string {
  const key = decode(text)
  if (key === undefined) throw keyError(`must have percent-encoded UTF-8 in ${place}`)
  return key
}

/** Undefined unless the text is UTF-8 with valid escapes. */
function decode(text: string): string | undefined {
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined
  }
}
