import { Script } from 'node:vm'
import { parse, type AnyNode, type Options, type Program } from 'acorn'

const OPTIONS: Options = { ecmaVersion: 'latest', allowAwaitOutsideFunction: true, preserveParens: true }

export type Reading =
  | { readonly is: 'complete'; readonly code: string; readonly program: Program }
  | { readonly is: 'unfinished' | 'invalid'; readonly error: SyntaxError }

/** Reads an input as a prompt does: `{ a: 1 }` is an object, and not a block. */
export function readInput(code: string): Reading {
  if (!/^\s*\{/.test(code)) return read(code)
  const object = read(`(${code}\n)`)
  if (object.is === 'complete') return object
  const block = read(code)
  const open = read(`(${code}`)
  return block.is === 'invalid' && open.is === 'unfinished' ? open : block
}

function read(code: string): Reading {
  try {
    return { is: 'complete', code, program: parse(code, OPTIONS) }
  } catch (caught) {
    const { message, pos, raisedAt } = caught as SyntaxError & { pos: number; raisedAt: number }
    const isUnfinished =
      pos >= code.length ||
      /^Unterminated (?:template|comment)/.test(message) ||
      (/^(?:Unterminated string|Missing catch)/.test(message) && raisedAt >= code.length)
    if (isUnfinished) return { is: 'unfinished', error: new SyntaxError(message) }
    return { is: 'invalid', error: new SyntaxError(importHint(code, pos) ?? messageOfV8(code) ?? message) }
  }
}

/** Unlike that of acorn, it names the token. */
function messageOfV8(code: string): string | undefined {
  try {
    new Script(/\bawait\b/.test(code) ? `async () => {${code}\n}` : code)
    return undefined
  } catch (error) {
    return (error as SyntaxError).message
  }
}

/** If the fault at this position is an `import` statement, says what to write instead. */
function importHint(code: string, at: number): string | undefined {
  const [, names = '', source] =
    /^import\b\s*(?:([^'"]*?)\s*from\s*)?('.*?'|".*?")/.exec(code.slice(at)) ?? []
  if (source === undefined) return undefined
  const pattern = names
    .replace(
      /^([\w$]+)(?:\s*,\s*\{(.*)\}|$)/s,
      (_, name: string, rest: string = ' ') => `{ default: ${name}${rest.trim() && ','}${rest}}`,
    )
    .replace(/^.*\*\s*as\s+/s, '')
    .replaceAll(/\s+as\s+/g, ': ')
  return `Cannot use import statement at the console. Use a dynamic import: ${pattern && `const ${pattern} = `}await import(${source})`
}

/** Spaces in place of the code, so that the code after it keeps its line and column. */
export const blanked = (code: string): string => code.replaceAll(/./g, ' ')

/** Whether the code inside this node has its own scope, and may run when the line is over. */
export const runsLater = (node: AnyNode): boolean =>
  'params' in node || node.type === 'PropertyDefinition' || node.type === 'StaticBlock'

const isNode = (value: unknown): value is AnyNode =>
  typeof value === 'object' && value !== null && 'type' in value

export const childrenOf = (node: AnyNode): AnyNode[] => Object.values(node).flat().filter(isNode)

/** Yields the nodes of the line itself, each with its parent. It does not enter functions. */
export function* nodesOfLine(parent: AnyNode): Generator<[node: AnyNode, parent: AnyNode]> {
  for (const node of childrenOf(parent)) {
    yield [node, parent]
    if (!runsLater(node)) yield* nodesOfLine(node)
  }
}

export const awaits = (node: AnyNode): boolean =>
  node.type === 'AwaitExpression' ||
  (node.type === 'ForOfStatement' && node.await) ||
  (!runsLater(node) && childrenOf(node).some(awaits))
