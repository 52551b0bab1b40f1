import { readFileSync } from 'node:fs'
import type { REPLServer } from 'node:repl'
import { clearTimeout, performance, setImmediate, setTimeout } from '../../base/timers.ts'
import type { Outcome } from './code/evaluate.ts'
import { Pauses } from './code/pauses.ts'
import { functionsToHoist, splitSteps, type Step } from './code/statements.ts'
import { readInput, type Reading } from './code/syntax.ts'
import { afterPendingInput } from './pending-input.ts'

/** After this pause, the writer is taken to wait for the result of its last line. */
const QUIET_MS = 25
/** A writer that never pauses has its lines run so often. */
const MAX_COLLECT_MS = 500
/** Statements that have blocked the process for so long get a pause, even if they hold a promise. */
const MAX_BUSY_MS = 1_000

const CUT_OFF = 'the input ends inside a statement'

interface ScriptPorts {
  evaluate(input: Reading): Outcome | Promise<Outcome>
  print(value: unknown): void
  /** Ends the session. */
  fail(error: unknown): void
}

/** Runs piped text. It collects the text until its writer ends or pauses, because its `Pauses` depend on later lines. */
export class PipedScript {
  readonly #repl: REPLServer
  readonly #ports: ScriptPorts
  readonly #pauses = new Pauses()
  /** Whole lines that are no step yet. */
  #lines = ''
  #openLine = ''
  #collectsSince: number | undefined
  /** When the first statement of this turn of the event loop began. */
  #busySince: number | undefined
  #done = Promise.resolve()
  #quietTimer: NodeJS.Timeout | undefined
  #isStopped = false

  constructor(repl: REPLServer, ports: ScriptPorts) {
    this.#repl = repl
    this.#ports = ports
  }

  write(text: string): void {
    clearTimeout(this.#quietTimer)
    const end = text.lastIndexOf('\n') + 1
    if (end > 0) {
      this.#lines += this.#openLine + text.slice(0, end)
      this.#openLine = ''
      this.#collectsSince ??= performance.now()
      if (performance.now() - this.#collectsSince > MAX_COLLECT_MS) this.#take('flowing')
    }
    this.#openLine += text.slice(end)
    const takeAll = (): void => {
      if (this.#quietTimer === timer) this.#take(this.#openLine === '' ? 'quiet' : 'flowing')
    }
    const timer = setTimeout(() => afterPendingInput(takeAll), QUIET_MS).unref()
    this.#quietTimer = timer
  }

  end(): void {
    this.#enqueue(stepsOf(this.#lines + this.#openLine))
    this.#lines = ''
    // Delayed, so that a `watch` on the last line can still print its first snapshot.
    void this.#done.then(() => afterPendingInput(() => this.#repl.close()))
  }

  /** No further statement starts. */
  stop(): void {
    this.#isStopped = true
  }

  #take(input: 'flowing' | 'quiet'): void {
    const { steps, rest } = splitSteps(this.#lines, input)
    this.#lines = rest
    this.#collectsSince = undefined
    this.#enqueue(steps, readInput(rest))
  }

  #enqueue(steps: readonly Step[], ...heldBack: readonly Step[]): void {
    this.#done = this.#done
      .then(() => this.#run(steps, heldBack))
      .catch((error: unknown) => this.#ports.fail(error))
  }

  #busyMs(): number {
    if (this.#busySince === undefined) setImmediate(() => (this.#busySince = undefined))
    this.#busySince ??= performance.now()
    return performance.now() - this.#busySince
  }

  async #run(steps: readonly Step[], heldBack: readonly Step[] = []): Promise<void> {
    for (const each of functionsToHoist([...steps, ...heldBack], this.#repl.context))
      void this.#ports.evaluate(each)
    const pauses = this.#pauses.before(steps)
    for (const [index, step] of steps.entries()) {
      if (pauses[index] === true || this.#busyMs() > MAX_BUSY_MS) await new Promise<void>(afterPendingInput)
      if (this.#isStopped) return
      if (step.is === 'command') {
        if (step.name === 'exit') this.stop()
        if (step.name === 'load') await this.#run(stepsOf(readFileSync(step.argument, 'utf8')))
        else if (step.name !== 'editor')
          this.#repl.commands[step.name]?.action.call(this.#repl, step.argument)
        continue
      }
      const started = this.#ports.evaluate(step)
      const outcome = started instanceof Promise ? await started : started
      if ('error' in outcome) throw outcome.error
      // For `.save`.
      if ('code' in step) (Reflect.get(this.#repl, 'lines') as string[]).push(step.code.trimEnd())
      if (outcome.value !== undefined) this.#ports.print(outcome.value)
    }
  }
}

function stepsOf(script: string): readonly Step[] {
  const { steps, rest } = splitSteps(`${script}\n`, 'quiet')
  return rest === '' ? steps : [...steps, { is: 'invalid', error: new SyntaxError(CUT_OFF) }]
}
