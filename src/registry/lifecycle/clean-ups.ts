import { Scope } from '../../base/context.ts'
import { deferred } from '../../base/deferred.ts'
import { atExit, IGNORED_EXIT } from '../../base/exit-hooks.ts'
import { callAsOwner } from '../../base/owned-callbacks.ts'

export interface CleanUp {
  /** Never rejects. */
  readonly finished: Promise<void>
  /** Puts it behind all that were added so far. */
  readonly moveToEnd: () => void
}

interface Steps {
  readonly makeDue: () => void
  readonly release: () => void
}

/** The functions `after` of one registry. Each runs once. They begin in their order, and run side by side. */
export class CleanUps {
  readonly #onError: (error: unknown) => void
  #stage: 'held' | 'due' | 'released' = 'held'
  readonly #waiting = new Set<Steps>()
  readonly #unfinished = new Set<Promise<void>>()
  readonly #scope = new Scope()

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError
  }

  get areFinished(): boolean {
    return this.#unfinished.size === 0
  }

  /** Whether the code that runs now was started by one of them. It cannot wait for them. */
  get isInside(): boolean {
    return this.#scope.isInside
  }

  /** After `release`, it awaits `untilReady`, and calls `after`. */
  add(after: () => unknown, untilReady: () => Promise<void>): CleanUp {
    const { promise: finished, resolve } = deferred()
    const run = async (): Promise<void> => {
      try {
        await this.#scope.run(() => callAsOwner(after, undefined))
      } catch (error) {
        if (error !== IGNORED_EXIT) this.#onError(error)
      }
      this.#unfinished.delete(finished)
      if (this.areFinished) this.#scope.end()
      resolve()
    }
    let begin = (): void => undefined
    const steps: Steps = {
      makeDue: () => (begin = atExit(() => void run())),
      release: () => void untilReady().then(() => begin()),
    }
    this.#unfinished.add(finished)
    if (this.#stage !== 'held') steps.makeDue()
    if (this.#stage === 'released') steps.release()
    else this.#waiting.add(steps)
    return { finished, moveToEnd: () => this.#waiting.delete(steps) && this.#waiting.add(steps) }
  }

  /** The registry has begun to stop. If the process exits from now on, each function at least begins. Idempotent. */
  makeDue(): void {
    if (this.#stage !== 'held') return
    this.#stage = 'due'
    for (const { makeDue } of this.#waiting) makeDue()
  }

  /** The registry has closed. Call it once, after `makeDue`. */
  release(): void {
    this.#stage = 'released'
    for (const { release } of this.#waiting) release()
    this.#waiting.clear()
  }

  /** Also waits for those that are added meanwhile. */
  async untilFinished(): Promise<void> {
    for (const each of this.#unfinished) await each
  }
}
