import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { ServiceSpec } from 'rollcall'

/** The name of a provider process and its services. */
export interface Role {
  readonly name: string
  readonly services: readonly ServiceSpec[]
}

/** A step usually takes a few ms, or a second if it starts processes. After this time it has failed. */
const STEP_TIMEOUT_MS = 40_000

/**
 * The processes of the demo. The signal `failed` aborts if one of them ends unexpectedly or a step takes too long. No
 * process outlives the demo: `endAll` ends them, and a provider also exits by itself when the demo is gone.
 */
export class Processes {
  readonly #running = new Map<string, ChildProcess>()
  readonly #stopping = new Set<ChildProcess>()
  readonly #failure = new AbortController()
  readonly #failed = new Promise<never>((_resolve, reject) => {
    this.failed.addEventListener('abort', () => reject(this.failed.reason as Error))
  })

  constructor() {
    this.#failed.catch(() => undefined)
    process.once('exit', () => this.#killAll())
  }

  get failed(): AbortSignal {
    return this.#failure.signal
  }

  /** Aborts `failed`. Only the first reason counts. */
  fail(reason: Error): void {
    this.#failure.abort(reason)
  }

  /** Runs one step of the demo with a timeout. `what` describes its result, for the error message. */
  async step<T>(what: string, work: () => Promise<T>): Promise<T> {
    const timeoutError = new Error(`not within ${STEP_TIMEOUT_MS} ms: ${what}`)
    const timer = setTimeout(() => this.fail(timeoutError), STEP_TIMEOUT_MS)
    try {
      return await Promise.race([this.#failed, work()])
    } finally {
      clearTimeout(timer)
    }
  }

  start(role: Role, join: readonly string[]): void {
    const script = fileURLToPath(new URL('./provider.ts', import.meta.url))
    const child = fork(script, [JSON.stringify({ ...role, join })])
    this.#running.set(role.name, child)
    child.on('error', (error) => {
      if (child.pid === undefined) this.#running.delete(role.name)
      this.fail(new Error(`${role.name} could not start: ${error.message}`))
    })
    child.once('exit', (code, signal) => {
      this.#running.delete(role.name)
      if (this.#stopping.has(child)) return
      this.fail(
        new Error(
          `${role.name} (pid ${child.pid ?? '?'}) ended unexpectedly: ${signal ?? `exit code ${code ?? '?'}`}`,
        ),
      )
    })
  }

  pid(name: string): number | undefined {
    return this.#running.get(name)?.pid
  }

  /** Asks a process to stop, or kills it. Resolves with its exit code, or null if a signal ended it. */
  end(name: string, how: 'stop' | 'kill'): Promise<number | null> {
    const child = this.#running.get(name)
    if (child === undefined) return Promise.resolve(null)
    this.#stopping.add(child)
    if (how === 'stop') child.send('stop')
    else child.kill('SIGKILL')
    return new Promise((resolve) => child.once('exit', resolve))
  }

  /** Ends all processes and waits until they have exited. */
  async endAll(): Promise<void> {
    const exits = [...this.#running.values()].map((child) => once(child, 'exit'))
    this.#killAll()
    await Promise.all(exits)
  }

  #killAll(): void {
    for (const child of this.#running.values()) {
      this.#stopping.add(child)
      child.kill('SIGKILL')
    }
  }
}
