import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Scope } from '../base/context.ts'
import { performance } from '../base/timers.ts'
import type { Asker } from '../registry/lifecycle/lifecycle.ts'

/** One call of a handler. Timers that the handler starts keep it alive, so it does not keep a response that has ended. */
class Run implements Asker {
  readonly #all: Set<Run>
  response: ServerResponse | undefined
  /** When its caller left without a response. */
  leftAt = Infinity
  readonly onEnd: (() => void)[] = []

  constructor(all: Set<Run>, response: ServerResponse) {
    this.#all = all.add(this)
    this.response = response
  }

  get isAnswering(): boolean {
    return this.response?.writableEnded === false
  }

  release(): void {
    this.#all.delete(this)
    for (const callback of this.onEnd.splice(0)) callback()
  }
}

/** A promise that is garbage collected will never settle. */
const abandoned = new FinalizationRegistry<Run>((run) => run.release())

/** The calls of one handler whose promise has not settled. A stop waits for them, also after their connection has ended. */
export class RunningHandlers {
  readonly #askers: Scope<Asker>
  readonly #runs = new Set<Run>()

  constructor(askers: Scope<Asker>) {
    this.#askers = askers
  }

  /** Those that have no open response, which the server counts. */
  get withoutResponse(): number {
    return [...this.#runs].filter(({ response }) => response === undefined).length
  }

  /** @param handle - returns a promise if the handler is still running. It must not reject. */
  run(request: IncomingMessage, response: ServerResponse, handle: () => Promise<void> | undefined): void {
    const run = new Run(this.#runs, response)
    const running = this.#askers.run(run, handle)?.then(() => run.release())
    if (running === undefined) run.release()
    response.on('close', () => {
      run.response = undefined
      if (running === undefined || !this.#runs.has(run)) return
      abandoned.register(running, run)
      if (response.writableEnded) return
      run.leftAt = performance.now()
      // Such a handler often waits for ever: for room to write, or for the rest of the upload.
      if (response.headersSent || !request.complete) run.release()
    })
  }

  /** Gives up on the handlers whose callers left more than `graceMs` ago. They are unlikely to end in as much time again. */
  forgetOld(graceMs: number): void {
    for (const run of this.#runs) if (run.leftAt < performance.now() - graceMs) run.release()
  }

  /** Waits for those that run at this moment. */
  whenEnded(): Promise<unknown> {
    return Promise.all(
      [...this.#runs].map(({ onEnd }) => new Promise<void>((resolve) => onEnd.push(resolve))),
    )
  }
}
