import type { Writable } from 'node:stream'
import type { Outcome } from './code/evaluate.ts'
import { COMMAND } from './code/statements.ts'
import { afterPendingInput } from './pending-input.ts'

const CTRL_C = '\x03'
/** A terminal in the mode "bracketed paste" sends these around pasted text. */
const [PASTE_START, PASTE_END] = ['\x1b[200~', '\x1b[201~']
/** No statement begins so. */
export const SECOND_BRANCH = /^\s*(?:else|catch|finally)(?![\w$])/

interface Part {
  readonly keys: string
  /** It belongs to the same paste as the part before it. */
  readonly continuesPaste: boolean
}

/** Passes keys to a `repl`, and holds them back while a line runs. Ctrl-C ends that line, and drops the keys before it. */
export class TypedKeys {
  readonly #repl: Writable
  /** As they arrived, because a `repl` tells a typed Tab from a pasted one. A line break ends a part. */
  #waiting: Part[] = []
  /** A paste whose end has not arrived yet, with its start. */
  #openPaste = ''
  #running: AbortController | undefined
  /** The waiting keys were typed before the result of the last line showed. */
  #isAhead = false
  #isScheduled = false
  #hasEnded = false
  readonly #onInterrupt: (() => void) | undefined

  /** @param onInterrupt - gets a Ctrl-C between two lines. Default: the `repl` gets it */
  constructor(repl: Writable, onInterrupt?: () => void) {
    this.#repl = repl
    this.#onInterrupt = onInterrupt
  }

  write(text: string): void {
    const [typed = '', ...pastes] = (this.#openPaste + text).split(PASTE_START)
    // Ctrl-C also works if the end of a paste was lost.
    const isOpen = pastes.at(-1)?.includes(PASTE_END) === false && !text.includes(CTRL_C)
    this.#openPaste = isOpen ? PASTE_START + (pastes.pop() ?? '') : ''
    this.#add(typed, false)
    for (const paste of pastes)
      for (const [index, keys] of paste.split(PASTE_END).entries()) this.#add(keys, index === 0)
    this.#schedule()
  }

  /** Whether the line that was just passed must wait for the next one, because they are one input. */
  get isContinued(): boolean {
    const next = this.#waiting.find(({ keys }) => !/^\s*(?:\/\/.*\s*)?$/.test(keys))
    return (
      next !== undefined && (next.continuesPaste ? !COMMAND.test(next.keys) : SECOND_BRANCH.test(next.keys))
    )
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

  #add(text: string, isPaste: boolean): void {
    // oxlint-disable-next-line no-control-regex
    for (const [index, keys] of text.split(/(?<=\n|\r(?!\n)|\x03)|(?=\x03)/).entries())
      if (keys !== '') this.#waiting.push({ keys, continuesPaste: isPaste && index > 0 })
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
    const interruptAt = this.#waiting.findLastIndex(({ keys }) => keys === CTRL_C)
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
      if (part.keys === CTRL_C && this.#onInterrupt !== undefined) this.#onInterrupt()
      else this.#repl.write(part.keys)
      this.#schedule()
    } else if (this.#hasEnded) this.#repl.end()
  }
}
