import { AsyncLocalStorage } from 'node:async_hooks'
import type { AnyNode } from 'acorn'
import { RollcallError } from '../../../base/errors.ts'
import { performance, setImmediate } from '../../../base/timers.ts'
import { isFunction, rewrite } from './syntax.ts'

// Typed code stops itself, at checkpoints. The `timeout` of `node:vm` misses a loop in a callback or after an `await`.
// It would also stop the registry in the middle of a change, without its `finally` blocks.

/** The global variable by which typed code reaches its `Checkpoints`. */
export const CHECKPOINTS = '__rollcall'

const CHECK = `${CHECKPOINTS}.check()`
const LOOP = /^(?:For|ForIn|ForOf|While|DoWhile)Statement$/

/** Aborts when the user interrupts the evaluation that the running code belongs to. */
export const interruption = new AsyncLocalStorage<AbortSignal>()

/** Returns the code with a checkpoint in each loop, function and `await`. */
export function addCheckpoints(code: string, node: AnyNode): string {
  return rewrite(code, node, (child) => {
    const text = addCheckpoints(code, child)
    if (node.type === 'AwaitExpression') return ` ${CHECKPOINTS}.wait(${text})`
    if (node.type === 'ForOfStatement' && node.await && child === node.right)
      return ` ${CHECKPOINTS}.each(${text})`
    if (!('body' in node) || child !== node.body) return text
    if (LOOP.test(node.type)) return `{${CHECK};${text}}`
    if (!isFunction(node)) return text
    if (child.type !== 'BlockStatement') return `(${CHECK}, ${text})`
    // 'use strict' must stay first.
    const at = (child.body.findLast((each) => 'directive' in each)?.end ?? child.start + 1) - child.start
    return `${text.slice(0, at)};${CHECK};${text.slice(at)}`
  })
}

export class Checkpoints {
  readonly #maxBlockMs: number
  /** When typed code first ran in this turn of the event loop. */
  #since: number | undefined

  constructor(maxBlockMs: number) {
    this.#maxBlockMs = maxBlockMs
  }

  /** Past the limit it throws until the event loop turns, so a `catch` cannot keep a loop alive. */
  check(): void {
    const now = performance.now()
    if (this.#since === undefined) {
      this.#since = now
      setImmediate(() => (this.#since = undefined))
    } else if (now - this.#since > this.#maxBlockMs) {
      throw new RollcallError(
        'ROLLCALL_LIMIT_EXCEEDED',
        `The code was stopped, because it blocked the process for ${this.#maxBlockMs} ms. This time limit is the option maxBlockMs of openConsole`,
      )
    }
  }

  /** Never settles after an interruption. A rejection could be caught, and the code would go on. */
  wait<Value>(value: Value): Promise<Awaited<Value>> {
    const signal = interruption.getStore()
    return Promise.resolve(value).finally(() => signal?.aborted === true && new Promise(() => undefined))
  }

  /** An interruption also closes the iterator, which ends a watch. */
  each(values: Partial<AsyncIterable<unknown>>): AsyncIterable<unknown> {
    const signal = interruption.getStore()
    const iterator = values[Symbol.asyncIterator]?.() ?? toAsync(values as Iterable<unknown>)
    const forget = (): void => signal?.removeEventListener('abort', onAbort)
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
    signal?.addEventListener('abort', onAbort)
    return { [Symbol.asyncIterator]: () => ({ next, return: () => this.wait(close()) }) }
  }
}

async function* toAsync(values: Iterable<unknown>): AsyncGenerator {
  for (const value of values) yield await value
}
