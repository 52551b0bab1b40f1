import type { AnyNode } from 'acorn'
import { childrenOf, isFunction, parseCode, rewrite } from './syntax.ts'

/**
 * Turns code that awaits into a script whose result is a promise of `{ value }`. Its variables stay global. Undefined if
 * the code does not await. A `repl` can do this too, but then only a signal to the whole process ends the wait.
 */
export function wrapAwait(code: string): string | undefined {
  if (!code.includes('await')) return undefined
  const program = parseCode(code)
  if (!awaits(program)) return undefined
  const hoisted: string[] = []
  const print = (node: AnyNode, parent: AnyNode): string => {
    const text = code.slice(node.start, node.end)
    const isTop = parent === program
    if (node.type === 'FunctionDeclaration' && node.id) {
      hoisted.push(isTop ? text : '')
      return isTop ? ';' : `${text} globalThis.${node.id.name} = ${node.id.name};`
    }
    if (node.type === 'ClassDeclaration' && node.id && isTop) {
      hoisted.push(`let ${node.id.name};`)
      return `${node.id.name} = ${text};`
    }
    if (
      node.type === 'VariableDeclaration' &&
      (node.kind === 'var' || (isTop && !node.kind.endsWith('using')))
    ) {
      for (const name of node.declarations.flatMap(({ id }) => namesIn(id)))
        hoisted.push(`${node.kind === 'var' ? 'var' : 'let'} ${name};`)
      const list = node.declarations.map(({ start, end }) => code.slice(start, end)).join(', ')
      if ('left' in parent && parent.left === node) return list
      return 'init' in parent && parent.init === node ? `(${list})` : `void (${list});`
    }
    if (node.type === 'ExpressionStatement' && node === program.body.at(-1))
      return `return { value: (${code.slice(node.expression.start, node.expression.end)}) }`
    return isFunction(node) || node.type === 'ClassBody'
      ? text
      : rewrite(code, node, (child) => print(child, node))
  }
  const body = rewrite(code, program, (child) => print(child, program))
  return `${hoisted.join('')};(async () => {${body}\n})()`
}

export const awaits = (node: AnyNode): boolean =>
  node.type === 'AwaitExpression' ||
  (node.type === 'ForOfStatement' && node.await) ||
  (!isFunction(node) && childrenOf(node).some(awaits))

function namesIn(pattern: AnyNode): string[] {
  if (pattern.type === 'Identifier') return [pattern.name]
  if (pattern.type === 'Property') return namesIn(pattern.value)
  if (pattern.type === 'AssignmentPattern') return namesIn(pattern.left)
  return childrenOf(pattern).flatMap(namesIn)
}
