import { Console } from 'node:console'
import { inspect, type InspectOptions } from 'node:util'
import { performance } from '../../base/timers.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import { nodeRepl } from './node-repl.ts'

/** In characters. */
const MAX_SIZE = 4_000_000
/** The time for `MAX_SIZE` characters. */
const MAX_MS = 1_000
/** Data is seldom deeper. Objects that refer to each other, such as sockets, reach it at once. */
const MAX_DEPTH = 20
/** The first characters of a value may be deeper, so that a small tree is whole. */
const SMALL = { size: 64_000, depth: 100 }
/** `inspect` prints an entry, or an instance, in at most so many times the length of its JSON. */
const SIZE_PER_JSON = 6

const CUT_NOTE = '(Cut, because the value is too large or too deep. Print a part of it.)'

interface Attempt {
  readonly options: InspectOptions
  readonly maxSize: number
  readonly isCut?: true
}

const whole = (maxSize: number): Attempt => ({
  options: { depth: SMALL.depth, maxArrayLength: maxSize / 4, maxStringLength: maxSize },
  maxSize,
})

const cutAt = (depth: number): Attempt => ({
  options: { depth, maxArrayLength: 100, maxStringLength: 10_000 },
  maxSize: MAX_SIZE,
  isCut: true,
})

/**
 * Prints values within limits of depth, size and time. A table prints itself, and is always whole.
 *
 * Printing blocks the process and needs its memory. So a terminal shows two levels and 100 items, as the REPL of Node does.
 * A script prints whole values, also with `console.log`, up to `MAX_SIZE` and `MAX_MS`. Both limits grow with the data of
 * the node. A larger value is printed in a short form, followed by a line that begins with `(Cut`.
 */
export class ValuePrinter {
  readonly #tracker: Tracker
  readonly #isScript: boolean
  readonly #colors: boolean

  constructor(tracker: Tracker, isScript: boolean, colors: boolean) {
    this.#tracker = tracker
    this.#isScript = isScript
    this.#colors = colors
  }

  print(given: unknown): string {
    const value = this.#isScript ? withAllBytes(given) : given
    let text = ''
    const isWhole = this.#printWithinLimits((limits) => {
      const options = { ...nodeRepl().writer.options, ...limits }
      text = inspect(value, { ...options, colors: false })
      // Colours replace `stylize`, and with it the limits. So they come second.
      if (this.#colors) text = inspect(value, { ...options, colors: true })
    })
    return isWhole ? text : `${text}\n${CUT_NOTE}`
  }

  /** A `console` that prints its arguments likewise. */
  consoleFor(stdout: NodeJS.WritableStream): Console {
    const inspectOptions = {}
    const console = new Console({ stdout, inspectOptions })
    for (const [name, method] of Object.entries(console) as [string, (...args: unknown[]) => void][])
      Reflect.set(console, name, (...args: unknown[]) => {
        const isWhole = this.#printWithinLimits((limits) => {
          Object.assign(inspectOptions, limits)
          method(...(name === 'table' ? args : args.map(withAllBytes)))
        })
        if (!isWhole) stdout.write(`${CUT_NOTE}\n`)
      })
    return console
  }

  /** Calls `print` with ever smaller options, until it stays within the limits. Returns false if the result is cut. */
  #printWithinLimits(print: (options: InspectOptions) => void): boolean {
    for (const attempt of this.#attempts()) if (fits(attempt, print)) return attempt.isCut !== true
    return false
  }

  *#attempts(): Generator<Attempt> {
    if (this.#isScript) {
      yield whole(MAX_SIZE)
      // A script may print all that this node knows.
      const entries = this.#tracker.topics().flatMap((topic) => this.#tracker.list(topic))
      const size = SIZE_PER_JSON * entries.reduce((sum, entry) => sum + JSON.stringify(entry).length, 0)
      if (size > MAX_SIZE) yield whole(size)
      yield cutAt(2)
    } else yield { options: {}, maxSize: MAX_SIZE }
    yield* [cutAt(0), cutAt(-1)]
  }
}

/** `inspect` has no limit for its whole output. But it calls `stylize` for each key and each simple value, which can stop it. */
function fits({ options, maxSize }: Attempt, print: (options: InspectOptions) => void): boolean {
  const deadline = performance.now() + (MAX_MS * maxSize) / MAX_SIZE
  let size = 0
  function stylize(this: { readonly indentationLvl?: number } | undefined, text: unknown): unknown {
    const indentation = this?.indentationLvl ?? 0
    size += indentation + String(text).length + 2
    const maxDepth = size > SMALL.size ? MAX_DEPTH : SMALL.depth
    if (indentation > 2 * maxDepth || performance.now() > deadline) size = Infinity
    if (size > maxSize) throw new RangeError('The value is too large to print')
    return text
  }
  try {
    print({ ...options, stylize } as InspectOptions)
  } catch (error) {
    if (size <= maxSize) throw error
  }
  return size <= maxSize
}

const WHOLE_BUFFER: unknown = Object.create(Buffer.prototype as object, {
  [inspect.custom]: {
    value(this: Buffer): string {
      return `<Buffer${this.toString('hex').replaceAll(/../g, ' $&')}>`
    },
  },
})

/** A `Buffer` ignores the options of `inspect`, and shows 50 bytes. So a view of its bytes is printed in its place. */
const withAllBytes = (value: unknown): unknown =>
  Buffer.isBuffer(value) && value.length > 50 && 3 * value.length < MAX_SIZE
    ? Object.setPrototypeOf(value.subarray(), WHOLE_BUFFER as object)
    : value
