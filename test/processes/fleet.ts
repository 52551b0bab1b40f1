import { spawn, type ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import {
  monotonicNow,
  type ChildCall,
  type Commands,
  type ChildEvent,
  type ChildMessage,
} from './child-protocol.ts'
import { startStopwatch } from '../support/stopwatch.ts'

/** Nothing takes this long on an idle machine. Time for which processes wait for a CPU hardly counts. */
const DEADLINE_MS = 20_000

/** Most conditions ask a process. To ask without pauses would keep a CPU busy. */
const MAX_PAUSE_MS = 50

/** How a process has ended. */
export interface End {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** Monotonic ms. */
  readonly at: number
}

/** Settings for the start of a child. */
export interface Launch {
  /** A command that starts Node, such as `ip netns exec NAME`. */
  readonly through?: readonly string[]
  /** Environment variables, added to those of this process. */
  readonly env?: Readonly<Record<string, string>>
}

interface Settle {
  readonly resolve: (value: never) => void
  readonly reject: (error: Error) => void
}

/** A child process. `ask` calls its functions, and it reports events. */
export class Child<C extends Commands> {
  /** The events that it has reported, in order. */
  readonly events: ChildEvent[] = []
  /** The lines that it has printed. */
  readonly lines: string[] = []
  readonly pid: number
  readonly ended: Promise<End>
  /** Set when the process has ended. */
  end: End | undefined
  readonly #process: ChildProcess
  readonly #asked = new Map<number, Settle>()
  #next = 1

  constructor(script: URL, flags: readonly string[], { through = [], env = {} }: Launch = {}) {
    const line = [...through, process.execPath, ...flags, fileURLToPath(script)]
    const child = spawn(line[0]!, line.slice(1), {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      env: { ...process.env, ...env },
    })
    this.#process = child
    this.pid = child.pid ?? 0
    for (const input of [child.stdout, child.stderr]) {
      if (input !== null) createInterface({ input }).on('line', (line) => this.lines.push(line))
    }
    child.on('message', (message) => this.#receive(message as ChildMessage))
    this.ended = new Promise((resolve) => {
      child.once('exit', (code, signal) => {
        this.end = { code, signal, at: monotonicNow() }
        for (const { reject } of this.#asked.values()) reject(this.#failed('it has ended'))
        resolve(this.end)
      })
    })
  }

  /** Calls a function of the child. Rejects if the function throws, or if the child ends first. */
  ask<K extends keyof C & string>(name: K, ...args: Parameters<C[K]>): Promise<Awaited<ReturnType<C[K]>>> {
    return new Promise((resolve, reject) => {
      if (this.end !== undefined || !this.#process.connected) {
        reject(this.#failed(`it has ended and cannot be asked for ${name}`))
        return
      }
      const ask = this.#next++
      this.#asked.set(ask, { resolve, reject })
      this.#process.send({ ask, name, args } satisfies ChildCall)
    })
  }

  /** The first event of a kind that matches. `since` is the index at which the search starts. */
  find(kind: string, fits: (event: ChildEvent) => boolean = () => true, since = 0): ChildEvent | undefined {
    return this.events.slice(since).find((each) => each.kind === kind && fits(each))
  }

  /** Waits for an event. Past events count as well, from the index `since` on. */
  async waitFor(
    kind: string,
    fits?: (event: ChildEvent) => boolean,
    { since = 0, deadlineMs = DEADLINE_MS } = {},
  ): Promise<ChildEvent> {
    let found: ChildEvent | undefined
    await until(() => (found = this.find(kind, fits, since)) !== undefined, {
      what: () => `${kind}; ${this.#recentOutput()}`,
      deadlineMs,
    })
    return found as unknown as ChildEvent
  }

  /** Sends a signal. Returns the time, in monotonic ms. */
  signal(signal: NodeJS.Signals): number {
    const at = monotonicNow()
    this.#process.kill(signal)
    return at
  }

  /** Kills the process with SIGKILL and waits for its end. Returns the time of the signal. */
  async kill(): Promise<number> {
    const at = this.signal('SIGKILL')
    await this.ended
    return at
  }

  #receive(message: ChildMessage): void {
    if ('kind' in message) {
      this.events.push(message)
      return
    }
    const settle = this.#asked.get(message.answer)
    this.#asked.delete(message.answer)
    if ('failure' in message) settle?.reject(this.#failed(message.failure))
    else settle?.resolve(message.value as never)
  }

  #failed(why: string): Error {
    return new Error(`child ${this.pid}: ${why}; ${this.#recentOutput()}`)
  }

  #recentOutput(): string {
    const events = this.events.slice(-30).map((each) => JSON.stringify(each))
    return ['last events:', ...events, 'printed:', ...this.lines.slice(-20)].join('\n')
  }
}

/** A group of child processes. They never outlive their parent. */
export class Fleet<C extends Commands> {
  readonly #script: URL
  readonly #flags: readonly string[]
  readonly #children = new Set<Child<C>>()
  readonly #spares: Child<C>[] = []
  readonly #onExit = (): void => this.#killAll()

  /**
   * @param script - the JavaScript file that each child runs, see `bundled`
   * @param flags - options of Node for each child
   */
  constructor(script: URL, flags: readonly string[] = []) {
    this.#script = script
    this.#flags = flags
    process.on('exit', this.#onExit)
  }

  /** Starts children ahead of time, so that later calls of `spawn` are quick. */
  prepare(count = 1): void {
    for (let i = 0; i < count; i++) this.#spares.push(this.#spawn())
  }

  /** @param launch - special settings: the child is started now, because prepared ones do not have them */
  spawn(launch?: Launch): Child<C> {
    return launch === undefined ? (this.#spares.shift() ?? this.#spawn()) : this.#spawn(launch)
  }

  #spawn(launch?: Launch): Child<C> {
    const child = new Child<C>(this.#script, this.#flags, launch)
    this.#children.add(child)
    void child.ended.then(() => this.#children.delete(child))
    return child
  }

  /** Kills all children and waits for their end. */
  async end(): Promise<void> {
    const children = [...this.#children]
    this.#spares.length = 0
    this.#killAll()
    await Promise.all(children.map(({ ended }) => ended))
    process.off('exit', this.#onExit)
  }

  #killAll(): void {
    for (const child of this.#children) child.signal('SIGKILL')
  }
}

/** Waits until a condition is true. Throws after `deadlineMs`, see `startStopwatch`. */
export async function until(
  holds: () => boolean | Promise<boolean>,
  {
    what,
    deadlineMs = DEADLINE_MS,
  }: { readonly what: string | (() => string); readonly deadlineMs?: number },
): Promise<void> {
  const elapsedMs = startStopwatch()
  for (let pauseMs = 5; !(await holds()); pauseMs = Math.min(1.2 * pauseMs, MAX_PAUSE_MS)) {
    if (elapsedMs() > deadlineMs) {
      throw new Error(`not within ${deadlineMs} ms: ${typeof what === 'string' ? what : what()}`)
    }
    await setTimeout(pauseMs)
  }
}
