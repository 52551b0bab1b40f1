import { Module } from 'node:module'
import { resolve } from 'node:path'
import { constants as vmConstants, runInContext, Script, type Context } from 'node:vm'
import type { AnyNode, Program } from 'acorn'
import { handOver, setOwner, type CallbackOwner } from '../../../base/owned-callbacks.ts'
import { separateDeclarations, separateFunctions, type Declared } from './declarations.ts'
import { Edits, HELPERS, withoutInsertions } from './edits.ts'
import { addInterruption, Interruption, LINE } from './interruption.ts'
import { awaits, childrenOf, nodesOfLine, readInput, type Reading } from './syntax.ts'
import { addLoopTimers, LoopClock, LoopTimer } from './time-limit.ts'
import { withoutAbort } from './without-abort.ts'

export type Outcome = { readonly value: unknown } | { readonly error: unknown }

type Import = (...args: unknown[]) => Promise<unknown>

/** Runs the inputs of one session. */
export class Evaluator {
  readonly #owner: CallbackOwner
  readonly #maxBlockMs: number
  /** The edited inputs. In a stack, the one at index 3 has the name `console#3`. */
  readonly #edited: string[] = []
  #context: Context = {}
  /** The names of `let`, `const` and `class`. False: its input has not succeeded, so it may be declared again. */
  #isTaken = new Map<string, boolean>()
  #import: Import | undefined

  constructor(owner: CallbackOwner, maxBlockMs: number) {
    this.#owner = owner
    this.#maxBlockMs = maxBlockMs
  }

  /** Later inputs run in this context, which must be new. */
  enter(context: Context): void {
    this.#context = context
    this.#isTaken = new Map()
    const clock = new LoopClock()
    const promises = runInContext('Promise', context) as PromiseConstructor
    const helpers = {
      clock,
      timeLoop: () => new LoopTimer(clock, this.#maxBlockMs),
      declareConstants: (values: object) => this.#declareConstants(values),
      import: (...args: unknown[]) =>
        promises.resolve((this.#import ??= importFrom(resolve('console')))(...args)),
      own: (value: unknown) => {
        if (typeof value === 'function' && value.name.startsWith('bound ') && Object.isExtensible(value))
          setOwner(value, this.#owner)
        return value
      },
      pass: (argument: unknown) => (handOver(argument, this.#owner), argument),
    }
    // A constant is much faster than a property of the context.
    this.#declareConstants({ [HELPERS]: helpers })
    // Each function, promise and error that is typed in this session inherits from one of these prototypes.
    const prototypeOf = (name: string): object => runInContext(`${name}.prototype`, context) as object
    for (const name of ['Function', 'Promise', 'Error']) setOwner(prototypeOf(name), this.#owner)
    const prototype = prototypeOf('Function')
    // The source may run where there are no helpers, for example in a worker.
    prototype.toString = function (this: unknown): string {
      return withoutInsertions(Function.prototype.toString.call(this))
    }
  }

  /**
   * Runs one input. Returns a promise only if it awaits. Never throws or rejects.
   *
   * @param signal - ends the input at its current `await`
   */
  evaluate(input: Reading, signal?: AbortSignal): Outcome | Promise<Outcome> {
    return withoutAbort(() => this.#evaluate(input, signal))
  }

  #evaluate(input: Reading, signal?: AbortSignal): Outcome | Promise<Outcome> {
    if (input.is !== 'complete') return input
    let constants: readonly string[] = []
    try {
      const isAsync = awaits(input.program)
      // An input that awaits runs in a function. Its own functions must be global, so that later inputs can replace them.
      if (isAsync && input.program.body.some(({ type }) => type === 'FunctionDeclaration')) {
        const { functions, rest } = separateFunctions(input.code, input.program)
        const outcome = this.evaluate(readInput(functions))
        return 'error' in outcome ? outcome : this.evaluate(readInput(rest), signal)
      }
      const { code, declared } = this.#edit(input.code, input.program, isAsync, signal !== undefined)
      const script = new Script(code, {
        filename: code === input.code ? 'console' : `console#${this.#edited.push(code) - 1}`,
        // Only for an `import()` inside `eval`.
        importModuleDynamically: vmConstants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
      })
      this.#declareVariables(declared)
      constants = declared.const
      const succeed = (outcome: Outcome = { value: undefined }): Outcome => {
        for (const name of declared.let) this.#isTaken.set(name, true)
        return outcome
      }
      const value: unknown = script.runInContext(this.#context, { displayErrors: false })
      if (!isAsync) return succeed({ value })
      const line = value as (interruption?: Interruption) => Promise<Outcome | undefined>
      const outcome = Promise.resolve(line(signal && new Interruption(signal)))
      return outcome.then(succeed, (error: unknown) => ({ error }))
    } catch (error) {
      // A constant that got no value stays as a variable, like every other declaration that fails.
      const global = runInContext('this', this.#context) as object
      const unset = constants.filter((name) => !this.#isTaken.has(name) && !(name in global))
      this.#declareVariables({ let: unset, var: [], const: [] })
      return { error }
    }
  }

  /** Changes the places in a stack from those of the edited code to those of the typed text. */
  withTypedPlaces(text: string): string {
    return text.replaceAll(/console#(\d+):(\d+):(\d+)/g, (place, index, row, column) => {
      const line = this.#edited[Number(index)]?.split(/\r\n?|\n/)[Number(row) - 1]
      if (line === undefined) return place
      return `console:${row}:${withoutInsertions(line.slice(0, Number(column) - 1)).length + 1}`
    })
  }

  /** An input that awaits becomes a function, whose result is `{ value }`. */
  #edit(
    code: string,
    program: Program,
    isAsync: boolean,
    canInterrupt: boolean,
  ): { code: string; declared: Declared } {
    const edits = new Edits(code)
    const last = program.body.at(-1)
    if (isAsync) {
      edits.wrap({ start: program.body[0]?.start ?? 0, end: program.end }, `async (${LINE}) => {`, '\n}')
      if (last?.type === 'ExpressionStatement') edits.wrap(last.expression, 'return { value: (', ') }')
      if (canInterrupt) addInterruption(edits, program)
    }
    if (this.#maxBlockMs < Infinity) addLoopTimers(edits, program)
    const declared = separateDeclarations(
      edits,
      program,
      isAsync,
      (name) => this.#isTaken.get(name) === false,
    )
    addHandovers(edits, program)
    if (code.includes('import')) redirectImports(edits, program)
    return { code: edits.apply(), declared }
  }

  #declareVariables(declared: Declared): void {
    for (const name of declared.const) this.#checkIsFree(name)
    const fresh = declared.let.filter((name) => this.#isTaken.get(name) !== false)
    const code = [...fresh.map((name) => `let ${name};`), ...declared.var.map((name) => `var ${name};`)].join(
      '',
    )
    if (code !== '') runInContext(code, this.#context, { displayErrors: false })
    for (const name of fresh) this.#isTaken.set(name, false)
  }

  /** V8 names the first name that is taken. That of the helpers always is, so nothing gets declared. */
  #checkIsFree(name: string): void {
    try {
      runInContext(`let ${name}, ${HELPERS}`, this.#context, { displayErrors: false })
    } catch (error) {
      if ((error as SyntaxError).message.includes(`'${name}'`)) throw error
    }
  }

  #declareConstants(values: object): void {
    const names = Object.keys(values)
    this.#context['__constants'] = values
    try {
      runInContext(`const { ${names.join()} } = __constants`, this.#context, { displayErrors: false })
    } finally {
      delete this.#context['__constants']
    }
    for (const name of names) this.#isTaken.set(name, true)
  }
}

/** The line may give rollcall a function of other code as a listener. Its errors then belong to this session too. */
function addHandovers(edits: Edits, program: Program): void {
  for (const [node, parent] of nodesOfLine(program)) {
    const isArgument = parent.type === 'CallExpression' && node !== parent.callee
    if (isArgument && !/Literal|Function|Object|Array|Spread/.test(node.type))
      edits.wrap(node, `${HELPERS}.pass(`, ')')
    // What the line binds and stores is its own function, whoever passes it on.
    if (binds(node) && /^(?:VariableDeclarator|AssignmentExpression|Property)$/.test(parent.type))
      edits.wrap(node, `${HELPERS}.own(`, ')')
  }
}

const binds = (node: AnyNode): boolean =>
  node.type === 'CallExpression' &&
  node.callee.type === 'MemberExpression' &&
  node.callee.property.type === 'Identifier' &&
  node.callee.property.name === 'bind'

/** An `import()` in a script of `node:vm` would write a warning to the stderr of the process. */
function redirectImports(edits: Edits, node: AnyNode): void {
  if (node.type === 'ImportExpression') edits.wrap(node, `${HELPERS}.`)
  for (const child of childrenOf(node)) redirectImports(edits, child)
}

/** The `import()` of a module at this path. */
function importFrom(path: string): Import {
  const module = new Module(path) as Module & { _compile(code: string, path: string): void }
  module._compile('module.exports = (name, options) => import(name, options)', path)
  return module.exports as Import
}
