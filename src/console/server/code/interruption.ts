import type { Program } from 'acorn'
import type { Edits } from './edits.ts'
import { nodesOfLine } from './syntax.ts'

/** The variable by which a line that awaits reaches its `Interruption`. */
export const LINE = '__line'

/** Passes each `await` of the line itself through its `Interruption`. Its functions stay as they are. */
export function addInterruption(edits: Edits, program: Program): void {
  for (const [node] of nodesOfLine(program)) {
    if (node.type === 'AwaitExpression') edits.wrap(node.argument, `${LINE}.wait(`, ')')
    if (node.type === 'ForOfStatement' && node.await) edits.wrap(node.right, `${LINE}.each(`, ')')
  }
}

/**
 * Keeps a line from continuing after Ctrl-C. The work for which it waited goes on.
 *
 * The same happens when the user leaves a terminal. Not even the `catch` and `finally` of the line run. A function that was
 * typed is no part of the line, so it always runs to its end, even if it has a loop that awaits.
 */
export class Interruption {
  readonly #signal: AbortSignal

  constructor(signal: AbortSignal) {
    this.#signal = signal
  }

  /** Never settles after an interruption. A rejection could be caught, and the line would go on. */
  wait<Value>(value: Value): Promise<Awaited<Value>> {
    return Promise.resolve(value).finally(() => this.#signal.aborted && new Promise(() => undefined))
  }

  /** An interruption also closes the iterator, as `break` would. That ends a watch. */
  each(values: Partial<AsyncIterable<unknown>>): AsyncIterable<unknown> {
    const iterator = values[Symbol.asyncIterator]?.() ?? toAsync(values as Iterable<unknown>)
    const forget = (): void => this.#signal.removeEventListener('abort', onAbort)
    const close = async (): Promise<IteratorResult<unknown>> => {
      forget()
      return (await iterator.return?.()) ?? { done: true, value: undefined }
    }
    const onAbort = (): void => void close().catch(() => undefined)
    const next = async (): Promise<IteratorResult<unknown>> => {
      const result = await this.wait(iterator.next())
      if (result.done === true) forget()
      return result
    }
    this.#signal.addEventListener('abort', onAbort)
    return { [Symbol.asyncIterator]: () => ({ next, return: () => this.wait(close()) }) }
  }
}

async function* toAsync(values: Iterable<unknown>): AsyncGenerator {
  for (const value of values) yield await value
}
