import { Scope } from '../../base/context.ts'
import { deferred } from '../../base/deferred.ts'
import { callAsOwner } from '../../base/owned-callbacks.ts'

/** The clean-ups that are due and have not begun, of all registries. They share one listener of `exit`. */
const due = new Set<() => void>()

function beginAll(): void {
  for (const begin of due) begin()
}

/** The functions `after` of one registry. Each runs once. */
export class CleanUps {
  readonly #onError: (error: unknown) => void
  readonly #unfinished = new Set<Promise<void>>()
  /** Those that wait for `makeDue`. Undefined after it. */
  #early: (() => void)[] | undefined = []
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

  /** Calls `after` when `ready` resolves. Resolves at its end, and never rejects. */
  add(after: () => unknown, ready: Promise<void>): Promise<void> {
    const { promise, resolve } = deferred()
    const run = async (): Promise<void> => {
      try {
        await this.#scope.run(() => callAsOwner(after, undefined))
      } catch (error) {
        this.#onError(error)
      }
      this.#unfinished.delete(promise)
      if (this.areFinished) this.#scope.end()
      resolve()
    }
    const begin = (): void => {
      if (!due.delete(begin)) return
      if (due.size === 0) process.off('exit', beginAll)
      void run()
    }
    this.#unfinished.add(promise)
    if (this.#early === undefined) makeDue(begin)
    else this.#early.push(begin)
    void ready.then(begin)
    return promise
  }

  /** The registry has begun to stop. If the process exits from now on, each function at least begins. Idempotent. */
  makeDue(): void {
    for (const begin of this.#early ?? []) makeDue(begin)
    this.#early = undefined
  }

  /** Also waits for those that are added meanwhile. */
  async untilFinished(): Promise<void> {
    for (const each of this.#unfinished) await each
  }
}

function makeDue(begin: () => void): void {
  if (due.size === 0) process.on('exit', beginAll)
  due.add(begin)
}
