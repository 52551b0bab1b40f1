import { AsyncLocalStorage } from 'node:async_hooks'
import { keyOfVersion, sharedByCopies } from '../../base/copies.ts'
import { callAsOwner } from '../../base/owned-callbacks.ts'

/** One function `after`. Its promises never reject. */
export interface CleanUp {
  readonly after: () => unknown
  readonly owner: CleanUps
  /** The registries whose shutdown it has called. */
  readonly awaited: Set<CleanUps>
  readonly release: () => void
  readonly begun: Promise<void>
  readonly finished: Promise<void>
}

/** The function that has started the present code, in whichever registry. */
const running = (): AsyncLocalStorage<CleanUp> =>
  sharedByCopies(keyOfVersion('running after'), () => new AsyncLocalStorage<CleanUp>())

/** The functions `after` of one registry. Each runs once. They begin in their order, and run side by side. */
export class CleanUps {
  readonly #onError: (error: unknown) => void
  readonly #unfinished = new Set<CleanUp>()
  #isReleased = false

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError
  }

  get areFinished(): boolean {
    return this.#unfinished.size === 0
  }

  /** After `release`, it awaits `untilReady`, and calls `after`. */
  add(after: () => unknown, untilReady: () => Promise<void>): CleanUp {
    const { promise, resolve: release }: PromiseWithResolvers<void> = Promise.withResolvers()
    const begun = promise.then(untilReady)
    const finished = begun.then(() => this.#run(cleanUp))
    const cleanUp: CleanUp = { after, owner: this, awaited: new Set(), release, begun, finished }
    this.#unfinished.add(cleanUp)
    if (this.#isReleased) release()
    return cleanUp
  }

  moveToEnd(cleanUp: CleanUp): void {
    if (this.#unfinished.delete(cleanUp)) this.#unfinished.add(cleanUp)
  }

  /** The registry has closed. */
  release(): void {
    this.#isReleased = true
    for (const { release } of this.#unfinished) release()
  }

  /** Also waits for those that are added meanwhile. */
  async until(step: 'begun' | 'finished'): Promise<void> {
    for (const cleanUp of this.#unfinished) await cleanUp[step]
  }

  /** Whether the present code may wait for these functions. It may not if it belongs to an `after` for which they wait in turn. */
  admitWait(): boolean {
    const caller = running().getStore()
    if (caller === undefined) return true
    if (this.waitFor(caller)) return false
    caller.awaited.add(this)
    return true
  }

  /** Two registries may share a function that keeps its promise. Its second run then waits for the first. */
  waitFor(caller: CleanUp): boolean {
    return [...this.#unfinished].some(
      ({ after, owner, awaited }) =>
        owner === caller.owner || after === caller.after || [...awaited].some((each) => each.waitFor(caller)),
    )
  }

  async #run(cleanUp: CleanUp): Promise<void> {
    try {
      await running().run(cleanUp, () => callAsOwner(cleanUp.after, undefined))
    } catch (error) {
      this.#onError(error)
    }
    this.#unfinished.delete(cleanUp)
  }
}
