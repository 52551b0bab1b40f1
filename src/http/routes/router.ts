import { argumentError } from '../../base/validation.ts'

/** The result of a successful `find`. */
export interface Match<Target> {
  readonly target: Target
  /** The value of the path parameter, still percent-encoded. '' when the path has no parameter. */
  readonly parameter: string
}

interface Pattern<Target> {
  readonly segments: readonly string[]
  readonly target: Target
}

/** Maps paths to targets. One segment of a path may be a parameter: `/v1/services/:name`. */
export class Router<Target> {
  readonly #fixed = new Map<string, Match<Target>>()
  readonly #patterns: Pattern<Target>[] = []

  constructor(targets: Readonly<Record<string, Target>>) {
    for (const [path, target] of Object.entries(targets)) {
      if (path.includes('/:')) this.#patterns.push({ segments: path.split('/'), target })
      else this.#fixed.set(path, { target, parameter: '' })
    }
  }

  /** Undefined: the path is unknown. */
  find(path: string): Match<Target> | undefined {
    const fixed = this.#fixed.get(path)
    if (fixed !== undefined) return fixed
    const segments = path.split('/')
    for (const pattern of this.#patterns) {
      const parameter = match(pattern.segments, segments)
      if (parameter !== undefined) return { target: pattern.target, parameter }
    }
    return undefined
  }
}

function match(pattern: readonly string[], segments: readonly string[]): string | undefined {
  if (pattern.length !== segments.length) return undefined
  let parameter: string | undefined
  for (const [at, expected] of pattern.entries()) {
    const segment = segments[at]
    if (expected.startsWith(':')) parameter = segment === '' ? undefined : segment
    else if (segment !== expected) return undefined
  }
  return parameter
}

/** Throws `ROLLCALL_INVALID_ARGUMENT` for invalid percent-encoding. */
export function decodeParameter(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw argumentError('The path', text, 'must be percent-encoded UTF-8')
  }
}
