import { blanked, readInput, type Reading } from './syntax.ts'

/** Statements that end at the end of a line, or a command such as `.exit`. */
export type Step = Reading | { readonly is: 'command'; readonly name: string; readonly argument: string }

const GAP = /(?:\s+|\/\/.*|^#!.*|\/\*[^]*?\*\/)*/y
export const COMMAND =
  /^\.(?:(break|clear|editor|exit|help|stop)(?:\s+\/\/.*)?|(load|save)\s+([^\s(].*?))\s*$/
/** No statement begins so. */
const CONTINUES = /^(?:\.(?!\d)|[?,*%&|^<>=]|!=|[-+/][\s=]|(?:else|catch|finally|in|instanceof)(?![\w$]))/
/** These can begin a statement, or continue one. Scripts without semicolons rely on both, so the indentation decides. */
const MAY_CONTINUE = /^[-+/([`]/

/**
 * Splits the whole lines of a script into steps, and returns the text that must wait for more.
 *
 * A statement can span lines, for example with `.filter(…)` on a line of its own. After a complete statement, a line that
 * begins with `(`, `[`, a template, a sign or a regular expression starts a new statement, unless the line is indented.
 *
 * @param input - `flowing` holds the last statement back, because the next line may continue it
 * @param read - reads the statements in this range of the text
 */
export function splitSteps(
  text: string,
  input: 'flowing' | 'quiet',
  read = (start: number, end: number): Reading => readInput(text.slice(start, end)),
): { steps: Step[]; rest: string } {
  const steps: Step[] = []
  const tokenAfter = (at: number): number => {
    GAP.lastIndex = at
    return at + (GAP.exec(text)?.[0].length ?? 0)
  }
  const lineAt = (at: number): string => text.slice(at, text.indexOf('\n', at) + 1 || at)
  const columnOf = (at: number): number => at - text.lastIndexOf('\n', at)
  const mayGoOn = (first: number, next: number): boolean => {
    const line = lineAt(next)
    if (line === '' || line.startsWith('/*')) return input === 'flowing'
    if (COMMAND.test(line)) return false
    // `/ 2` divides, but `/ b/.test(text)` can only be a regular expression.
    const isPattern =
      line.startsWith('/') && readInput(`0 ${line}`).is === 'invalid' && readInput(line).is !== 'invalid'
    return (
      (CONTINUES.test(line) && !isPattern) || (MAY_CONTINUE.test(line) && columnOf(next) > columnOf(first))
    )
  }
  let start = 0
  let first = tokenAfter(0)
  for (let end = first; end < text.length;) {
    const line = lineAt(end)
    const [, plain, withFile, argument = ''] = COMMAND.exec(line.trimStart()) ?? []
    const name = end === first || plain === 'break' ? (plain ?? withFile) : undefined
    end += line.length
    // Such a line ends no statement. To parse a long list again after each item would block the process.
    const isOpen = end < text.length && /[,{[(]$/.test(line.trimEnd()) && !line.includes('//')
    if (name === undefined && (isOpen || mayGoOn(first, tokenAfter(end)))) continue
    const step: Step = name === undefined ? read(first, end) : { is: 'command', name, argument }
    if (step.is === 'unfinished') continue
    steps.push(step)
    start = end
    end = first = tokenAfter(end)
  }
  return { steps, rest: first < text.length ? text.slice(start) : '' }
}

/** Splits pasted lines as a script. Each statement keeps its line and column. */
export function splitPaste(text: string): readonly Reading[] {
  const { steps, rest } = splitSteps(text, 'quiet', (start, end) => {
    const lines = text.slice(0, start).split('\n')
    return readInput('\n'.repeat(lines.length - 1) + blanked(lines.at(-1) ?? '') + text.slice(start, end))
  })
  const inputs = steps.filter((step) => step.is !== 'command')
  return rest === '' || inputs.some(({ is }) => is === 'invalid') ? inputs : [readInput(rest)]
}

/** A script may call a function above its declaration. Yields the declarations whose names are free. */
export function* functionsToHoist(steps: readonly Step[], context: object): Generator<Reading> {
  for (const step of steps) {
    if (step.is !== 'complete') continue
    for (const node of step.program.body)
      if (node.type === 'FunctionDeclaration' && !(node.id.name in context))
        yield readInput(step.code.slice(node.start, node.end))
  }
}
