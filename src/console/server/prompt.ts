import { clearLine, cursorTo } from 'node:readline'
import type { REPLEval, REPLServer } from 'node:repl'
import { PassThrough } from 'node:stream'
import type { Context } from '../../base/context.ts'
import { setOwner, type CallbackOwner } from '../../base/owned-callbacks.ts'
import { warn } from '../../tracker/log/logger.ts'
import type { TerminalInfo } from '../message.ts'
import { printable } from '../output/table.ts'
import { trackerOf, type Subject } from '../../questions/subject.ts'
import { Evaluator, type Outcome } from './code/evaluate.ts'
import { functionsToHoist, splitPaste } from './code/statements.ts'
import { readInput, type Reading } from './code/syntax.ts'
import { setStoppableInterval } from './code/time-limit.ts'
import { catching, divertRejections, scopeOf, type Schedule } from './late-errors.ts'
import { completeNames } from './name-completion.ts'
import { nodeRepl, startRepl } from './node-repl.ts'
import { PipedScript } from './piped-script.ts'
import { RemoteTerminal } from './remote-terminal.ts'
import { ReplCommands } from './repl-commands.ts'
import { openCommandError, printThrown } from './repl-errors.ts'
import { SECOND_BRANCH, TypedKeys } from './typed-keys.ts'
import { ValuePrinter } from './value-printer.ts'

interface Client extends TerminalInfo {
  send(text: string): void
  end(how: { readonly failed?: true }): void
}

/** See `ConsoleOptions`. */
export interface PromptOptions {
  readonly maxBlockMs: number
  readonly context: Readonly<Record<string, unknown>>
}

/** The JavaScript of one session: its variables, its input, and the errors of its code. */
export class Prompt implements CallbackOwner {
  readonly terminal: RemoteTerminal
  readonly input: TypedKeys | PipedScript
  hasLeft = false
  readonly #subject: Subject
  readonly #client: Client
  readonly #ofProgram: PromptOptions['context']
  readonly #isScript: boolean
  readonly #evaluator: Evaluator
  readonly #printer: ValuePrinter
  readonly #commands: ReplCommands
  readonly #names: readonly string[]
  readonly #repl: REPLServer
  /** In it, the errors of timers and promises go to `report`. */
  #scope: Context | undefined
  /** The first lines of a paste, while the `repl` collects the others. */
  #pasted: string | undefined
  #isLineRunning = false

  constructor(subject: Subject, client: Client, { maxBlockMs, context }: PromptOptions) {
    this.#ofProgram = context
    this.#subject = subject
    this.#client = client
    this.#isScript = !client.terminal && client.typed !== true
    this.#evaluator = new Evaluator(this, this.#isScript ? Infinity : maxBlockMs)
    this.#printer = new ValuePrinter(trackerOf(subject), this.#isScript, client.colours)
    const terminal = (this.terminal = new RemoteTerminal(client, (text) => {
      // A pasted `.filter(…)` was refused. The lines after it would act on the unfiltered list.
      if (text === 'Invalid REPL keyword\n') this.input.stop()
      client.send(this.#evaluator.withTypedPlaces(text))
    }))
    this.#commands = new ReplCommands(
      subject,
      {
        get width() {
          return terminal.isTTY ? terminal.columns : Infinity
        },
        hasColours: client.colours,
        print: (text) => this.#print(text),
      },
      Object.keys(context),
    )
    this.#names = Object.keys(this.#commands.globals)
    const keys = new PassThrough()
    const repl = (this.#repl = this.#startRepl(keys))
    const displayPrompt = repl.displayPrompt.bind(repl)
    repl.displayPrompt = (keepsCursor?: boolean): void => {
      if (this.#hasPrompt) displayPrompt(keepsCursor)
    }
    const print = (value: unknown): void => {
      Object.assign(repl, { last: value })
      this.#print(this.#format(value))
    }
    this.input = this.#isScript
      ? new PipedScript(repl, {
          evaluate: (input) => this.run(() => this.#evaluate(input)),
          print,
          fail: (error) => this.report(error),
        })
      : new TypedKeys(keys, client.terminal ? undefined : () => this.#interruptPlain())
    // The first evaluation reveals the scope.
    repl.eval('', repl.context, '', () => undefined)
    this.#defineGlobals()
    repl.on('reset', () => this.#defineGlobals())
    repl.on('exit', () => client.end({}))
    this.#offerToStopWatches()
    completeNames(repl, subject)
  }

  run<Result>(work: () => Result): Result {
    return this.#scope === undefined ? work() : this.#scope.runInAsyncScope(work)
  }

  report(error: unknown): void {
    const text = printThrown(error, this.#names)
    if (this.hasLeft) {
      warn(trackerOf(this.#subject), `code from a console that has left failed: ${text}`, 'error')
      return
    }
    Object.assign(this.#repl, { lastError: error })
    this.#print(text)
    if (this.#isScript) this.#client.end({ failed: true })
  }

  /** Idempotent. */
  close(): void {
    if (this.hasLeft) return
    this.hasLeft = true
    this.input.stop()
    this.#commands.stopWatches()
    this.#repl.close()
  }

  /**
   * Only a terminal that waits for input shows a prompt. While a line runs, its result would be printed behind the prompt. And a
   * closed `repl` may throw when a late error makes it show one.
   */
  get #hasPrompt(): boolean {
    return this.#wantsPrompts && !this.#isLineRunning && !this.hasLeft
  }

  get #wantsPrompts(): boolean {
    return this.#client.terminal || this.#client.prompts === true
  }

  #startRepl(input: PassThrough): REPLServer {
    const { terminal, colours } = this.#client
    return startRepl({
      prompt: this.#wantsPrompts ? `${printable(this.#subject.nodes()[0]?.name ?? '') || 'rollcall'}> ` : '',
      input,
      output: this.terminal,
      terminal,
      useColors: colours,
      // Node joins the lines of an input with a carriage return.
      eval: (code, _context, _file, done) => this.#evaluateLine(code.replaceAll(/\r\n?/g, '\n'), done),
      writer: (value: unknown) => {
        // Deno ignores `handleError`. Only a person who is still there has results here, so all else is an error.
        if (this.#isScript || this.hasLeft) this.report(value)
        try {
          return this.#format(value)
        } catch (error) {
          return printThrown(error, this.#names)
        }
      },
      handleError: (error) => {
        this.report(error)
        return 'ignore'
      },
      useGlobal: false,
      ignoreUndefined: true,
      // A preview evaluates a line while it is typed. That would cost a busy process time.
      preview: false,
    })
  }

  #format(value: unknown): string {
    return Error.isError(value) ? printThrown(value, this.#names) : this.#printer.print(value)
  }

  #evaluateLine(code: string, done: Parameters<REPLEval>[3]): void {
    this.#scope ??= scopeOf(this)
    if (code === '' || !(this.input instanceof TypedKeys)) return
    // Tab evaluates the text before a dot, which is no whole line. Its errors are not the user's.
    if (!code.endsWith('\n')) {
      const outcome = this.#evaluator.evaluate(readInput(code))
      done(null, 'value' in outcome ? outcome.value : undefined)
      return
    }
    if (this.input.isContinued) {
      this.#pasted = code
      done(new (nodeRepl().Recoverable)(new SyntaxError()), undefined)
      return
    }
    // Its `if` has run already. The lines after it would run the other branch too.
    if (SECOND_BRANCH.test(code)) this.input.stop()
    const isPaste = this.#pasted !== undefined && code.startsWith(this.#pasted)
    const inputs = isPaste ? splitPaste(code) : []
    const error = openCommandError(code, this.#names)
    const input: Reading = error === undefined ? (inputs[0] ?? readInput(code)) : { is: 'invalid', error }
    if (input.is === 'unfinished') {
      done(new (nodeRepl().Recoverable)(input.error), undefined)
      return
    }
    this.#pasted = undefined
    // Otherwise, output would be followed by the prompt of an unfinished statement.
    this.#repl.clearBufferedCommand()
    this.#isLineRunning = true
    this.input.run(
      (signal) =>
        this.run(() =>
          inputs.length > 1 ? this.#evaluateAll(inputs, signal) : this.#evaluate(input, signal),
        ),
      (outcome) => {
        if (this.hasLeft) return
        if (outcome === undefined) this.terminal.write('Interrupted\n')
        else if ('error' in outcome) this.report(outcome.error)
        this.#isLineRunning = false
        done(null, outcome !== undefined && 'value' in outcome ? outcome.value : undefined)
      },
    )
  }

  /** Like `Evaluator.evaluate`, but waits for a function of the console that takes its time. */
  #evaluate(input: Reading, signal?: AbortSignal): Outcome | Promise<Outcome> {
    divertRejections()
    const outcome = this.#evaluator.evaluate(input, signal)
    if (!('value' in outcome) || !this.#commands.isAwaited(outcome.value)) return outcome
    return outcome.value.then(
      (value) => ({ value }),
      (error: unknown) => ({ error }),
    )
  }

  /** Runs the statements of a paste up to the first error. Prints each result but the last, which it returns. */
  async #evaluateAll(inputs: readonly Reading[], signal: AbortSignal): Promise<Outcome> {
    for (const each of functionsToHoist(inputs, this.#repl.context)) void this.#evaluator.evaluate(each)
    let outcome: Outcome = { value: undefined }
    for (const input of inputs) {
      if ('error' in outcome || signal.aborted) break
      if (outcome.value !== undefined) {
        Object.assign(this.#repl, { last: outcome.value })
        this.terminal.write(`${this.#repl.writer(outcome.value)}\n`)
      }
      const started = this.#evaluate(input, signal)
      outcome = started instanceof Promise ? await started : started
    }
    return outcome
  }

  #defineGlobals(): void {
    const { context } = this.#repl
    const { globals } = this.#commands
    this.#evaluator.enter(context)
    // The program may have a global variable that cannot be written.
    for (const [name, value] of Object.entries(globals)) Reflect.set(context, name, value)
    if (this.#isScript) context['console'] = this.#printer.consoleFor(this.terminal)
    const { setTimeout, setImmediate, queueMicrotask } = globalThis
    const setInterval = this.#isScript ? globalThis.setInterval : setStoppableInterval
    for (const [name, schedule] of Object.entries({ setTimeout, setInterval, setImmediate, queueMicrotask }))
      context[name] = catching(schedule as Schedule, this)
    for (const each of Object.values(globals)) if (typeof each === 'function') setOwner(each, this)
    for (const name of Object.keys(this.#ofProgram))
      defineVariable(context, name, () => this.#ofProgram[name])
  }

  /** `.stop` and Ctrl-C end the watches. Without a watch, Ctrl-C works as in every `repl`. */
  #offerToStopWatches(): void {
    const repl = this.#repl
    repl.defineCommand('stop', {
      help: 'End all watches',
      action: () => {
        this.#commands.stopWatches()
        repl.displayPrompt()
      },
    })
    const defaultListeners = repl.listeners('SIGINT')
    repl.removeAllListeners('SIGINT')
    repl.on('SIGINT', () => {
      if (this.#commands.stopWatches()) repl.displayPrompt(true)
      else for (const listener of defaultListeners) Reflect.apply(listener, repl, [])
    })
    // Without a listener, Ctrl-Z would suspend this process, and not the client.
    repl.on('SIGTSTP', () => undefined)
  }

  /** Ctrl-C between two lines. A `repl` knows that key only at a terminal. */
  #interruptPlain(): void {
    this.#commands.stopWatches()
    this.#repl.clearBufferedCommand()
    this.#repl.displayPrompt()
  }

  /** Prints above the line that the user is typing. */
  #print(text: string): void {
    if (this.terminal.isTTY) {
      cursorTo(this.terminal, 0)
      clearLine(this.terminal, 0)
    } else if (this.#hasPrompt) this.terminal.write('\n')
    this.terminal.write(`${text}\n`)
    this.#repl.displayPrompt(true)
  }
}

/** It is read at each use, so a getter of the program runs, and may throw, only in a line. An assignment stays in the session. */
function defineVariable(context: object, name: string, get: () => unknown): void {
  const set = (value: unknown): void => defineVariable(context, name, () => value)
  Reflect.defineProperty(context, name, { get, set, configurable: true, enumerable: true })
}
