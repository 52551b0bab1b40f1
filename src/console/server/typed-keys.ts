import type { Writable } from 'node:stream'
import type { Outcome } from './code/evaluate.ts'
import { afterPendingInput } from './pending-input.ts'

const CTRL_C = '\x03'

/** Passes keys to a `repl`, and holds them back while a line runs. Ctrl-C ends that line, and drops the keys before it. */
export class TypedKeys {
  readonly #repl: Writable
  /** As they arrived, because a `repl` tells a typed Tab from a pasted one. A line break ends a part. */
  #waiting: string[] = []
  #running: AbortController | undefined
  /** The waiting keys were typed before the result of the last line showed. */
  #isAhead = false
  #isScheduled = false
  #hasEnded = false

  constructor(repl: Writable) {
    this.#repl = repl
  }

  write(text: string): void {
    // oxlint-disable-next-line no-control-regex
    for (const part of text.split(/(?<=\n|\r(?!\n)|\x03)|(?=\x03)/)) this.#waiting.push(part)
    this.#schedule()
  }

  end(): void {
    this.#hasEnded = true
    this.#schedule()
  }

  /** Ends the running line, and drops the waiting keys. */
  stop(): void {
    this.#waiting = []
    this.#running?.abort()
  }

  /** Runs a line. Calls `done` once, with undefined if the line was interrupted. */
  run(line: (signal: AbortSignal) => Outcome | Promise<Outcome>, done: (outcome?: Outcome) => void): void {
    const running = (this.#running = new AbortController())
    const finish = (outcome?: Outcome): void => {
      if (this.#running !== running) return
      this.#running = undefined
      this.#schedule()
      done(outcome)
    }
    running.signal.addEventListener('abort', () => finish())
    this.#isAhead = true
    const outcome = line(running.signal)
    if (outcome instanceof Promise) void outcome.then(finish)
    else finish(outcome)
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    afterPendingInput(() => {
      this.#isScheduled = false
      this.#pass()
    })
  }

  #pass(): void {
    const interruptAt = this.#waiting.lastIndexOf(CTRL_C)
    if (this.#running !== undefined) {
      this.#waiting.splice(0, interruptAt + 1)
      if (interruptAt >= 0) this.#running.abort()
      else if (this.#hasEnded) this.stop()
      return
    }
    if (this.#isAhead) this.#waiting.splice(0, interruptAt)
    this.#isAhead = false
    const part = this.#waiting.shift()
    if (part !== undefined) {
      this.#repl.write(part)
      this.#schedule()
    } else if (this.#hasEnded) this.#repl.end()
  }
}
