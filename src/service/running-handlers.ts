import type { ServerResponse } from 'node:http'

/** One call of a handler. */
interface Run {
  /** Undefined once it has closed, so that it does not keep the handler's promise alive. */
  response: ServerResponse | undefined
  readonly onEnd: (() => void)[]
}

/** The calls of one server's handler whose promise has not settled. A stop waits for them, also after their connection has ended. */
export class RunningHandlers {
  readonly #runs = new Set<Run>()
  /** Those whose response is open, with their promises. */
  readonly #byResponse = new Map<ServerResponse, readonly [Run, Promise<void>]>()
  /** A promise that is garbage collected will never settle. */
  readonly #collected = new FinalizationRegistry<Run>((run) => this.#release(run))

  /** @param running - must not reject */
  add(response: ServerResponse, running: Promise<void>): void {
    const run: Run = { response, onEnd: [] }
    this.#runs.add(run)
    this.#byResponse.set(response, [run, running])
    void running.then(() => this.#release(run))
  }

  responseClosed(response: ServerResponse): void {
    const [run, running] = this.#byResponse.get(response) ?? []
    if (run === undefined || running === undefined) return
    this.#byResponse.delete(response)
    run.response = undefined
    this.#collected.register(running, run)
  }

  /** Waits for those that run at this moment. */
  whenEnded(): Promise<unknown> {
    return Promise.all([...this.#runs].map(({ onEnd }) => new Promise<void>((end) => onEnd.push(end))))
  }

  /** Gives up on all. Returns the number of those without an open response, since their server counts the others. */
  cut(): number {
    const runs = [...this.#runs]
    for (const run of runs) this.#release(run)
    return runs.filter(({ response }) => response === undefined).length
  }

  #release(run: Run): void {
    this.#runs.delete(run)
    if (run.response !== undefined) this.#byResponse.delete(run.response)
    for (const callback of run.onEnd.splice(0)) callback()
  }
}
