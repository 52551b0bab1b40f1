import buffer from 'node:buffer'
import { Console } from 'node:console'
import type { InspectOptions } from 'node:util'

export const UNCUT: InspectOptions = { depth: null, maxArrayLength: null, maxStringLength: null }

/** A `Buffer` ignores the options of `inspect`. Its limit belongs to the whole process, so it is restored. */
export function withWholeBuffers<Result>(print: () => Result): Result {
  const { INSPECT_MAX_BYTES } = buffer
  Object.assign(buffer, { INSPECT_MAX_BYTES: Infinity })
  try {
    return print()
  } finally {
    Object.assign(buffer, { INSPECT_MAX_BYTES })
  }
}

export function uncutConsole(stdout: NodeJS.WritableStream): Console {
  const uncut = new Console({ stdout, inspectOptions: UNCUT })
  for (const [name, method] of Object.entries(uncut) as [string, (...args: unknown[]) => void][])
    Reflect.set(uncut, name, (...args: unknown[]) => withWholeBuffers(() => method(...args)))
  return uncut
}
