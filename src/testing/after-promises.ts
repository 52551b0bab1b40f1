/** Immediates that are set at once. More would save nothing, and other work of the process would wait longer. */
const BATCH = 1_000

/** It is read once, because a test may later replace the global function with a fake. */
const setImmediate = globalThis.setImmediate

const callbacks: (() => void)[] = []
/** Immediates that are set and have not run yet. */
let pending = 0

function run(): void {
  pending--
  callbacks.shift()?.()
}

/**
 * Calls back when all promises have settled.
 *
 * Node runs all microtasks before each immediate, so every chain of promises is complete by then. Awaiting a fixed
 * number of microtasks would be faster, but wrong for a longer chain.
 *
 * The immediates are set in advance, because Node runs all of them in one turn of the event loop. One turn for each
 * callback takes a fifth of the CPU time of a simulation.
 */
export function afterPromises(callback: () => void): void {
  callbacks.push(callback)
  if (callbacks.length <= pending) return
  pending += BATCH
  for (let count = 0; count < BATCH; count++) setImmediate(run)
}

/** Code that sets immediates without an end must not stop the clock. */
const MAX_TURNS = 100
/** The immediates that `afterImmediates` has set, and that have not run yet. */
let waiting = 0

/**
 * Like `afterPromises`, but it also waits for the immediates of other code. Those would run only after the whole batch, and
 * so many virtual seconds late. Express, for example, sets one before it answers 404.
 */
export function afterImmediates(callback: () => void): void {
  const check = (turn: number): void => {
    const all = process.getActiveResourcesInfo().filter((kind) => kind === 'Immediate').length
    if (all <= pending + waiting || turn === MAX_TURNS) {
      callback()
      return
    }
    waiting++
    setImmediate(() => {
      waiting--
      check(turn + 1)
    })
  }
  afterPromises(() => check(0))
}
