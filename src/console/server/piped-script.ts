import { readFileSync } from 'node:fs'
import type { REPLServer } from 'node:repl'
import { clearTimeout, setTimeout } from '../../base/timers.ts'
import { evaluate } from './code/evaluate.ts'
import { splitSteps, type Step } from './code/statements.ts'
import { readInput } from './code/syntax.ts'
import { afterPendingInput } from './pending-input.ts'

/** After this pause, the writer is taken to wait for the result of its last line. */
const QUIET_MS = 25

const CUT_OFF = 'the input ends inside a statement'

interface ScriptOutput {
  print(value: unknown): void
  /** Ends the session. */
  fail(error: unknown): void
}

/** Runs piped text as it arrives. Each statement waits until the previous one is done. */
export class PipedScript {
  readonly #repl: REPLServer
  readonly #output: ScriptOutput
  /** Whole lines that are no step yet. */
  #lines = ''
  #openLine = ''
  #done = Promise.resolve()
  #quietTimer: NodeJS.Timeout | undefined
  #isStopped = false
  readonly #inScope: <Result>(work: () => Result) => Result

  constructor(repl: REPLServer, output: ScriptOutput, inScope: <Result>(work: () => Result) => Result) {
    this.#repl = repl
    this.#output = output
    this.#inScope = inScope
  }

  write(text: string): void {
    clearTimeout(this.#quietTimer)
    const end = text.lastIndexOf('\n') + 1
    if (end > 0) {
      this.#lines += this.#openLine + text.slice(0, end)
      this.#openLine = ''
      this.#take('flowing')
    }
    this.#openLine += text.slice(end)
    const takeLast = (): void => {
      if (this.#quietTimer === timer && this.#openLine === '') this.#take('quiet')
    }
    const timer = setTimeout(() => afterPendingInput(takeLast), QUIET_MS).unref()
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
    this.#enqueue(steps, readInput(rest))
  }

  #enqueue(steps: readonly Step[], ...heldBack: readonly Step[]): void {
    this.#done = this.#done
      .then(() => this.#run(steps, heldBack))
      .catch((error: unknown) => this.#output.fail(error))
  }

  async #run(steps: readonly Step[], heldBack: readonly Step[] = []): Promise<void> {
    for (const step of [...steps, ...heldBack]) this.#hoistFunctions(step)
    for (const step of steps) {
      if (this.#isStopped) return
      if (step.is === 'command') {
        if (step.name === 'exit') this.stop()
        if (step.name === 'load') await this.#run(stepsOf(readFileSync(step.argument, 'utf8')))
        else if (step.name !== 'editor')
          this.#repl.commands[step.name]?.action.call(this.#repl, step.argument)
        continue
      }
      const outcome = await this.#inScope(() => evaluate(step, this.#repl.context))
      if ('error' in outcome) throw outcome.error
      // For `.save`.
      if ('code' in step) (Reflect.get(this.#repl, 'lines') as string[]).push(step.code.trimEnd())
      if (outcome.value !== undefined) this.#output.print(outcome.value)
      // The node runs between statements, and a promise that was rejected is reported before the next one.
      await new Promise<void>(afterPendingInput)
    }
  }

  /** A script may call a function above its declaration. */
  #hoistFunctions(step: Step): void {
    if (step.is !== 'complete') return
    const { context } = this.#repl
    for (const node of step.program.body)
      if (node.type === 'FunctionDeclaration' && !(node.id.name in context))
        void evaluate(readInput(step.code.slice(node.start, node.end)), context)
  }
}

function stepsOf(script: string): readonly Step[] {
  const { steps, rest } = splitSteps(`${script}\n`, 'quiet')
  return rest === '' ? steps : [...steps, { is: 'invalid', error: new SyntaxError(CUT_OFF) }]
}
