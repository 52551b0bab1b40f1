import { AsyncLocalStorage } from 'node:async_hooks'
import type { AnyNode } from 'acorn'
import { RollcallError } from '../../../base/errors.ts'
import { performance, setImmediate } from '../../../base/timers.ts'
import { HELPERS, type Edits } from './edits.ts'
import { childrenOf, nodesOfLine, runsLater } from './syntax.ts'

// A typed loop stops itself. The `timeout` of `node:vm` misses a loop in a callback or after an `await`. It would also
// stop the registry in the middle of a change, without its `finally` blocks.
//
// The limit applies to each typed loop, also in a callback. Its time starts again each time the loop begins, so the program
// can call a typed function as often as it likes. A loop whose steps suddenly become slow may take up to `MAX_STRIDE` more
// steps. A loop in a function that awaits slow work is stopped late, because each wait counts at most `MAX_WAIT_MS`.

/** To read the clock costs as much as 30 steps of a simple loop. So fast loops read it only once in so many steps. */
const MAX_STRIDE = 64
/** While a function awaits, the program may run. So a wait counts at most this long, which still ends `for (;;) await 0`. */
const MAX_WAIT_MS = 1

/** The typed `setInterval` whose tick the running code belongs to. */
const interval = new AsyncLocalStorage<NodeJS.Timeout>()

/** `setInterval` for typed code. The time limit clears it, or the next tick would block the process again. */
export function setStoppableInterval(tick: () => void, ms?: number, ...args: []): NodeJS.Timeout {
  const run = (): void => interval.run(timer, () => tick.apply(timer, args))
  // Node refuses a tick that is no function.
  const timer: NodeJS.Timeout = globalThis.setInterval(typeof tick === 'function' ? run : tick, ms)
  return timer
}

const isLoop = (node: AnyNode): node is Extract<AnyNode, { type: `${'For' | 'While'}${string}` }> =>
  /^(?:For|ForIn|ForOf|While|DoWhile)Statement$/.test(node.type)

const startsLoop = (node: AnyNode): boolean =>
  node.type === 'LabeledStatement' ? startsLoop(node.body) : isLoop(node)

const suspends = (node: AnyNode): boolean =>
  node.type === 'AwaitExpression' ||
  node.type === 'YieldExpression' ||
  (node.type === 'ForOfStatement' && node.await)

const CLOCK = `${HELPERS}.clock`
const NEW_TIMER = `${HELPERS}.timeLoop()`
/** V8 inlines no call into another context. So most steps make none: only those after a new reading of the clock do. */
const STEP = `if (--${CLOCK}.stepsLeft <= 0 || ${CLOCK}.readings !== __seen) void (__seen = (__loop ??= ${NEW_TIMER}).step());`

/** Gives each run of a loop a `LoopTimer`, which its inner loops share. Code outside of loops stays as it is. */
export function addLoopTimers(edits: Edits, node: AnyNode, isInFunction = false, hasTimer = false): void {
  const isTimed = hasTimer || startsLoop(node)
  if (isTimed && !hasTimer) {
    const pauses = suspends(node) || [...nodesOfLine(node)].some(([each]) => suspends(each))
    edits.wrap(node, `{let __seen = ${CLOCK}.readings, __loop = ${pauses ? NEW_TIMER : null};`, '}')
  }
  if (isLoop(node) && suspends(node) && isInFunction)
    edits.wrap(node.body, `{__loop.resume();${STEP}try {`, `} finally {__loop.pause(${MAX_WAIT_MS})}}`)
  else if (isLoop(node)) edits.wrap(node.body, `{${STEP}`, '}')
  else if (isTimed && isInFunction && (node.type === 'AwaitExpression' || node.type === 'YieldExpression')) {
    edits.wrap(node, '__loop.resume(', node.argument ? ')' : ' __loop.pause(0))')
    const maxMs = node.type === 'AwaitExpression' ? MAX_WAIT_MS : 0
    if (node.argument) edits.wrap(node.argument, `__loop.pause(${maxMs}, `, ')')
  }
  for (const child of childrenOf(node))
    addLoopTimers(edits, child, isInFunction || runsLater(node), isTimed && !runsLater(node))
}

/** The clock of all loops of a session. They share it, so that a short loop seldom has to read the real one. */
export class LoopClock {
  /** The last reading. */
  now = 0
  readings = 0
  /** Changes when the event loop has turned. */
  turn = 0
  stepsLeft = 0
  /** Zero before the first reading of a turn. */
  #stride = 0

  read(): void {
    if (this.#stride === 0)
      setImmediate(() => {
        this.turn += 1
        this.stepsLeft = this.#stride = 0
      })
    const now = performance.now()
    this.stepsLeft = this.#stride = now - this.now < 1 ? Math.min(2 * this.#stride + 1, MAX_STRIDE) : 1
    this.now = now
    this.readings += 1
  }
}

/** Adds up the time for which one run of a loop has kept the event loop from turning. */
export class LoopTimer {
  readonly #clock: LoopClock
  readonly #maxBlockMs: number
  /** The last reading that this loop has seen. */
  #seen = 0
  #turn = -1
  #spentMs = 0
  #maxGapMs = Infinity

  constructor(clock: LoopClock, maxBlockMs: number) {
    this.#clock = clock
    this.#maxBlockMs = maxBlockMs
  }

  /** Returns the number of readings. Past the limit it throws at each step, so a `catch` cannot keep a loop alive. */
  step(): number {
    if (this.#clock.stepsLeft <= 0) this.#clock.read()
    this.#count()
    if (this.#spentMs > this.#maxBlockMs) this.#stop()
    return this.#clock.readings
  }

  /** Other code runs until `resume`. Of that time, at most `maxMs` counts. */
  pause<Value>(maxMs: number, value: Value): Value {
    this.resume(value)
    this.#maxGapMs = maxMs
    return value
  }

  resume<Value>(value: Value): Value {
    this.#clock.read()
    this.#count()
    return value
  }

  #count(): void {
    const { now, turn } = this.#clock
    this.#spentMs = turn === this.#turn ? this.#spentMs + Math.min(now - this.#seen, this.#maxGapMs) : 0
    this.#seen = now
    this.#turn = turn
    this.#maxGapMs = Infinity
  }

  #stop(): never {
    globalThis.clearInterval(interval.getStore())
    throw new RollcallError(
      'ROLLCALL_LIMIT_EXCEEDED',
      `The loop was stopped, because it blocked the process for ${this.#maxBlockMs} ms. This time limit is the option maxBlockMs of openConsole`,
    )
  }
}
