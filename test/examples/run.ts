import { spawn, type ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { onTestFinished } from 'vitest'
import { compiled } from '../support/bundled.ts'
import { startStopwatch } from '../support/stopwatch.ts'

const ROOT = fileURLToPath(new URL('../../', import.meta.url))
const EXAMPLES = await compiled('examples')

/** Deadline for most steps. Nothing takes this long on an idle machine, but tests also run on busy ones. */
const DEADLINE_MS = 150_000

/**
 * Deadline for things that should happen immediately. A process that is still starting notices the end of its parent
 * later.
 */
const SOON_MS = 30_000

/**
 * Longest time from the last line of an example to its end. Closing the nodes takes up to a second. A forgotten timer
 * would delay the end by ten seconds.
 */
export const LINGER_MS = 5_000

/** How a process has ended. */
export interface End {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** Time since its last line, in ms. */
  readonly lingeredMs: number
}

/**
 * Runs an example in its own process, as a user does. All processes that it starts are in one process group. So a test
 * can send a signal to all of them, as Ctrl-C does, and can check that none is left.
 */
export class Run {
  /** All lines printed so far, including those on standard error. */
  readonly lines: string[] = []
  /** When each of them came: ms since the start, without most of the waiting for a CPU. */
  readonly times: number[] = []
  readonly #child: ChildProcess
  #end: End | undefined
  #isRead = false

  constructor(
    example: string,
    args: readonly string[] = [],
    env: Readonly<Record<string, string>> = {},
    before: readonly string[] = [],
  ) {
    const script = join(EXAMPLES, example.replace(/ts$/, 'js'))
    const child = spawn(process.execPath, [...before, script, ...args], {
      cwd: ROOT,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
    })
    this.#child = child
    const elapsedMs = startStopwatch()
    for (const input of [child.stdout, child.stderr]) {
      createInterface({ input }).on('line', (line) => {
        this.lines.push(line)
        this.times.push(elapsedMs())
      })
    }
    child.once('exit', (code, signal) => {
      this.#end = { code, signal, lingeredMs: elapsedMs() - (this.times.at(-1) ?? 0) }
    })
    child.once('close', () => (this.#isRead = true))
    onTestFinished(() => {
      if (this.#isAnyLeft()) this.signalAll('SIGKILL')
    })
  }

  /** Sends a signal only to the example itself. */
  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  /** Sends a signal to the example and all its processes. */
  signalAll(signal: NodeJS.Signals): void {
    process.kill(-this.#child.pid!, signal)
  }

  /** Waits for the first line that matches. */
  async line(pattern: RegExp): Promise<RegExpExecArray> {
    const find = () => this.lines.map((line) => pattern.exec(line)).find((match) => match !== null)
    await this.#until(`a line like ${String(pattern)}`, () => find() !== undefined, DEADLINE_MS)
    return find()!
  }

  /** Waits until the example itself has ended. The system may take seconds more to remove a child that it has left. */
  exit(): Promise<void> {
    return this.#until('it has ended', () => this.#end !== undefined, DEADLINE_MS)
  }

  /** Waits until the example and all its processes have ended. */
  async end(): Promise<End> {
    await this.exit()
    await this.#until('no process is left', () => !this.#isAnyLeft(), SOON_MS)
    await this.#until('its output is read', () => this.#isRead, SOON_MS)
    return this.#end!
  }

  async #until(what: string, isTrue: () => boolean, deadlineMs: number): Promise<void> {
    const giveUpAt = performance.now() + deadlineMs
    while (!isTrue()) {
      if (performance.now() > giveUpAt) {
        throw new Error(`not within ${deadlineMs} ms: ${what}; printed so far:\n${this.lines.join('\n')}`)
      }
      await setTimeout(5)
    }
  }

  #isAnyLeft(): boolean {
    try {
      process.kill(-this.#child.pid!, 0)
      return true
    } catch {
      return false
    }
  }
}
