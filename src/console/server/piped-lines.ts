import type { REPLServer } from 'node:repl'
import { setImmediate } from '../../base/timers.ts'

/** Passes piped text to a `repl` line by line. Each line waits until the previous one is done, even if that awaits. */
export class PipedLines {
  readonly #repl: REPLServer
  readonly #isUnfinished: () => boolean
  #lines: string[] = []
  /** The index of the next line to run. */
  #next = 0
  /** The parts of a line whose end has not arrived yet. */
  #parts: string[] = []
  #isLineRunning = false
  #isInLoop = false
  #hasEnded = false

  /** `isUnfinished` tells whether the last statement continues on the next line. */
  constructor(repl: REPLServer, isUnfinished: () => boolean) {
    this.#repl = repl
    this.#isUnfinished = isUnfinished
    // A repl shows its prompt after each line, even after an error. Plain text needs no prompt.
    repl.displayPrompt = () => {
      this.#isLineRunning = false
      this.#runLines()
    }
    // The client may leave while a line runs. The lines after it must not run without it.
    repl.once('close', () => (this.#lines = []))
  }

  write(text: string): void {
    for (const [index, part] of text.split('\n').entries()) {
      if (index > 0) this.#lines.push(this.#parts.splice(0).join(''))
      this.#parts.push(part)
    }
    this.#runLines()
  }

  /** Closes the `repl` after the last line. */
  end(): void {
    if (this.#parts.some((part) => part !== '')) this.write('\n')
    this.#hasEnded = true
    this.#runLines()
  }

  #runLines(): void {
    if (this.#isInLoop) return
    this.#isInLoop = true
    while (!this.#isLineRunning && this.#next < this.#lines.length) {
      this.#isLineRunning = true
      this.#repl.write(`${this.#lines[this.#next++] ?? ''}\n`)
    }
    if (this.#next >= this.#lines.length) {
      this.#lines = []
      this.#next = 0
    }
    this.#isInLoop = false
    if (this.#hasEnded && !this.#isLineRunning) this.#close()
  }

  #close(): void {
    this.#hasEnded = false
    if (this.#isUnfinished()) this.#repl.output.write('SyntaxError: the input ends inside a statement\n')
    // Delayed, so that a `watch` on the last line can still print its first snapshot.
    setImmediate(() => this.#repl.close())
  }
}
