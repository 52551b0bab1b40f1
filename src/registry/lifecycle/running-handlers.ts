import type { Server, ServerResponse } from 'node:http'
import { AwaitMark, findWaiting } from '../../base/await-marks.ts'
import type { Clock } from '../../base/time/clock.ts'
import { waitAtMost } from '../../base/time/waits.ts'

/** How often a stop checks whether a handler has begun to wait for it, ms. */
const CHECK_MS = 20

/** One call of a handler. It does not keep the handler's promise alive, nor a response that has closed. */
interface Run {
  readonly server: Server
  readonly mark: AwaitMark
  response: ServerResponse | undefined
  /** When its caller left without a response. */
  leftAt: number
  readonly onEnd: (() => void)[]
}

/** The calls of handlers of `serve` whose promise has not settled. A stop waits for them, also after their connection has ended. */
export class RunningHandlers {
  readonly #clock: Clock
  readonly #runs = new Set<Run>()
  /** Those whose response is open, with their promises. */
  readonly #byResponse = new Map<ServerResponse, readonly [Run, Promise<void>]>()
  /** A promise that is garbage collected will never settle. */
  readonly #collected = new FinalizationRegistry<Run>((run) => this.#release(run))

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** @param running - must not reject, and nothing else may await it */
  add(server: Server, response: ServerResponse, running: Promise<void>): void {
    const mark = new AwaitMark(running.then(() => this.#release(run)))
    const run: Run = { server, mark, response, leftAt: Infinity, onEnd: [] }
    this.#runs.add(run)
    this.#byResponse.set(response, [run, running])
  }

  responseClosed(response: ServerResponse): void {
    const [run, running] = this.#byResponse.get(response) ?? []
    if (run === undefined || running === undefined) return
    this.#byResponse.delete(response)
    run.response = undefined
    this.#collected.register(running, run)
    if (response.writableEnded) return
    run.leftAt = this.#clock.now()
    // Such a handler often waits for ever: for room to write, or for the rest of the upload.
    if (response.headersSent || !response.req.complete) this.#release(run)
  }

  /** Gives up on the handlers whose callers left more than `graceMs` ago. They are unlikely to end in as much time again. */
  forgetOld(graceMs: number): void {
    for (const run of this.#runs) if (run.leftAt < this.#clock.now() - graceMs) this.#release(run)
  }

  /** Waits for those that run in a server at this moment. */
  whenEnded(server: Server): Promise<unknown> {
    const runs = [...this.#runs].filter((run) => run.server === server)
    return Promise.all(runs.map(({ onEnd }) => new Promise<void>((resolve) => onEnd.push(resolve))))
  }

  /** Gives up on all. Returns the number of those without an open response, since their server counts the others. */
  cut(): number {
    const runs = [...this.#runs]
    for (const run of runs) this.#release(run)
    return runs.filter(({ response }) => response === undefined).length
  }

  /**
   * Returns a promise like `stopped`, for the program. If a handler awaits it, the stop does not wait for that handler in turn.
   *
   * @param ifAnswering - replaces `stopped` if that handler has yet to end its response, for which the stop still waits
   */
  async excuseWaiter(stopped: Promise<void>, ifAnswering = stopped): Promise<void> {
    const state = { isOver: false }
    void stopped.then(() => (state.isOver = true))
    // A handler may call this before its first `await`. It is then not among the runs yet, because it has not returned its promise.
    await Promise.resolve()
    while (!state.isOver && this.#runs.size > 0) {
      await waitAtMost(this.#clock, CHECK_MS, stopped)
      const waiter = findWaiting(this.#runs)
      if (waiter === undefined) continue
      this.#release(waiter)
      return waiter.response?.writableEnded === false ? ifAnswering : stopped
    }
    return stopped
  }

  #release(run: Run): void {
    this.#runs.delete(run)
    if (run.response !== undefined) this.#byResponse.delete(run.response)
    for (const callback of run.onEnd.splice(0)) callback()
  }
}
