import { AsyncLocalStorage } from 'node:async_hooks'
import type { AnyNode } from 'acorn'
import { RollcallError } from '../../../base/errors.ts'
import { handOver, type CallbackOwner } from '../../../base/owned-callbacks.ts'
import { performance, setImmediate } from '../../../base/timers.ts'
import { childrenOf, isFunction, rewrite } from './syntax.ts'
import { awaits } from './top-level-await.ts'

// Typed code stops itself, at checkpoints. The `timeout` of `node:vm` misses a loop in a callback or after an `await`.
// It would also stop the registry in the middle of a change, without its `finally` blocks.

/** The global variable by which typed code reaches its `Checkpoints`. */
export const CHECKPOINTS = '__rollcall'

const CHECK = `${CHECKPOINTS}.check()`
const LOOP = /^(?:For|ForIn|ForOf|While|DoWhile)Statement$/

/** Aborts when the user interrupts the line that waits for the running code. */
export const interruption = new AsyncLocalStorage<AbortSignal | undefined>()
/** The typed `setInterval` whose tick the running code belongs to. */
const interval = new AsyncLocalStorage<NodeJS.Timeout>()

/** Each addition begins with its length, so that `withoutCheckpoints` can remove it. */
const added = (text: string): string => `/*${CHECKPOINTS}:${text.length}*/${text}`
const around = (before: string, text: string, after: string): string => added(before) + text + added(after)
const through = (method: keyof Checkpoints, text: string): string =>
  around(`${CHECKPOINTS}.${method}(`, text, ')')

/** Returns the source of a function as it was typed. */
export const withoutCheckpoints = (source: string): string =>
  source
    .split(`/*${CHECKPOINTS}:`)
    .map((part, index) => (index === 0 ? part : part.slice(part.indexOf('*/') + 2 + Number.parseInt(part))))
    .join('')

const isArgument = (child: AnyNode, node: AnyNode): boolean =>
  node.type === 'CallExpression' && child !== node.callee && child.type !== 'SpreadElement'

const isPromiseStep = (node: AnyNode): boolean =>
  node.type === 'CallExpression' &&
  node.callee.type === 'MemberExpression' &&
  node.callee.property.type === 'Identifier' &&
  ['then', 'catch', 'finally'].includes(node.callee.property.name)

const calls = (node: AnyNode): boolean =>
  node.type === 'CallExpression' ||
  node.type === 'NewExpression' ||
  (!isFunction(node) && node.type !== 'ClassExpression' && childrenOf(node).some(calls))

const startsWork = (child: AnyNode, node: AnyNode): boolean =>
  (node.type === 'ExpressionStatement' || (node.type === 'VariableDeclarator' && child === node.init)) &&
  calls(child) &&
  !awaits(child)

/** For a script, which has no time limit and no Ctrl-C. Returns the code with a checkpoint at each argument only. */
export const addHandovers = (code: string, node: AnyNode): string =>
  rewrite(code, node, (child) => {
    const text = addHandovers(code, child)
    return isArgument(child, node) ? through('pass', text) : text
  })

/**
 * Returns the code with a checkpoint in each loop, function, `await` and argument.
 *
 * @param isInWaitingLine - the node is part of a line that awaits, outside its functions
 */
export function addCheckpoints(code: string, node: AnyNode, isInWaitingLine: boolean = awaits(node)): string {
  return rewrite(code, node, (child) => {
    const text = addCheckpoints(code, child, isInWaitingLine && !isFunction(child))
    if (node.type === 'AwaitExpression') return through('wait', text)
    if (node.type === 'ForOfStatement' && node.await && child === node.right) return through('each', text)
    if (isArgument(child, node)) return through(isPromiseStep(node) ? 'step' : 'pass', text)
    if (isInWaitingLine && startsWork(child, node)) return around(`${CHECKPOINTS}.apart(() => (`, text, '))')
    if (!('body' in node) || child !== node.body) return text
    if (LOOP.test(node.type)) return around(`{${CHECK};`, text, '}')
    if (!isFunction(node)) return text
    if (child.type !== 'BlockStatement') return around(`(${CHECK}, `, text, ')')
    // 'use strict' must stay first.
    const at = (child.body.findLast((each) => 'directive' in each)?.end ?? child.start + 1) - child.start
    return text.slice(0, at) + added(`;${CHECK};`) + text.slice(at)
  })
}

export class Checkpoints {
  readonly #maxBlockMs: number
  /** When typed code first ran in this turn of the event loop. */
  #since: number | undefined
  /** Only the first code that meets the limit in a turn has caused it. */
  #hasStopped = false
  readonly #owner: CallbackOwner

  constructor(maxBlockMs: number, owner: CallbackOwner) {
    this.#owner = owner
    this.#maxBlockMs = maxBlockMs
  }

  /** Past the limit it throws until the event loop turns, so a `catch` cannot keep a loop alive. */
  check(): void {
    const now = performance.now()
    if (this.#since === undefined) {
      this.#since = now
      this.#hasStopped = false
      setImmediate(() => (this.#since = undefined))
    } else if (now - this.#since > this.#maxBlockMs) {
      if (!this.#hasStopped) globalThis.clearInterval(interval.getStore())
      this.#hasStopped = true
      throw new RollcallError(
        'ROLLCALL_LIMIT_EXCEEDED',
        `The code was stopped, because it blocked the process for ${this.#maxBlockMs} ms. This time limit is the option maxBlockMs of openConsole`,
      )
    }
  }

  pass<Value>(argument: Value): Value {
    handOver(argument, this.#owner)
    return argument
  }

  /** Starts work for which the line does not wait. An interruption does not stop it. */
  apart<Result>(work: () => Result): Result {
    return interruption.run(undefined, work)
  }

  /** A handler of `then`, `catch` or `finally` is like the code behind an `await`. */
  step(handler: unknown): unknown {
    const signal = interruption.getStore()
    if (signal === undefined || typeof handler !== 'function') return handler
    return (...args: unknown[]): unknown =>
      signal.aborted ? new Promise(() => undefined) : Reflect.apply(handler, undefined, args)
  }

  /** The timers of typed code. They outlive an interruption, and the time limit clears an interval. */
  timers(): Record<string, unknown> {
    const startApart = (start: object): object =>
      new Proxy(start as () => unknown, {
        apply: (target, self, args): unknown => this.apart((): unknown => Reflect.apply(target, self, args)),
      })
    const repeat = (tick: () => void, ms?: number, ...args: []): NodeJS.Timeout => {
      const run = (): void => interval.run(timer, () => tick.apply(timer, args))
      // Node refuses a tick that is no function.
      const timer: NodeJS.Timeout = globalThis.setInterval(typeof tick === 'function' ? run : tick, ms)
      return timer
    }
    return {
      setTimeout: startApart(globalThis.setTimeout),
      setImmediate: startApart(globalThis.setImmediate),
      setInterval: startApart(repeat),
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
