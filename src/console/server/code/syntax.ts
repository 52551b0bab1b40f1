import { parse, type AnyNode, type Program } from 'acorn'

/** Throws a `SyntaxError`. */
export const parseCode = (code: string): Program =>
  parse(code, { ecmaVersion: 'latest', allowAwaitOutsideFunction: true, preserveParens: true })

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
    return { is: 'complete', code, program: parseCode(code) }
  } catch (caught) {
    const { message, pos, raisedAt } = caught as SyntaxError & { pos: number; raisedAt: number }
    const isUnfinished =
      pos >= code.length ||
      /^Unterminated (?:template|comment)/.test(message) ||
      (/^(?:Unterminated string|Missing catch)/.test(message) && raisedAt >= code.length)
    return { is: isUnfinished ? 'unfinished' : 'invalid', error: new SyntaxError(message) }
  }
}

export const isFunction = (node: AnyNode): node is Extract<AnyNode, { params: unknown }> => 'params' in node

const isNode = (value: unknown): value is AnyNode =>
  typeof value === 'object' && value !== null && 'type' in value

/** In the order of the text. */
export const childrenOf = (node: AnyNode): AnyNode[] =>
  Object.values(node)
    .flat()
    .filter(isNode)
    .sort((a, b) => a.start - b.start || b.end - a.end)

/** Returns the text of a node, with the result of `replace` in the place of each child. */
export function rewrite(code: string, node: AnyNode, replace: (child: AnyNode) => string): string {
  let text = ''
  let at = node.start
  for (const child of childrenOf(node)) {
    // The key and the value of `{ a }` share their text.
    if (child.start < at) continue
    text += code.slice(at, child.start) + replace(child)
    at = child.end
  }
  return text + code.slice(at, node.end)
}
