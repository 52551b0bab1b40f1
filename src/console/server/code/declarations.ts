import type { AnyNode, Program } from 'acorn'
import { HELPERS, type Edits } from './edits.ts'
import { childrenOf, nodesOfLine } from './syntax.ts'

/** The global names that an input declares. Its caller declares the first two kinds, and the edited input assigns them. */
export type Declared = Readonly<Record<'var' | 'let' | 'const', string[]>>

/**
 * Separates the global declarations of an input from their values. If the value of a plain `const` or `let` fails, V8
 * refuses every later use of its name. And an input that awaits runs in a function, where declarations would be local.
 *
 * @param isVariable - whether an input that failed has left this name as a variable
 */
export function separateDeclarations(
  edits: Edits,
  program: Program,
  isInFunction: boolean,
  isVariable: (name: string) => boolean,
): Declared {
  const declared: Declared = { var: [], let: [], const: [] }
  const first = program.body.find((each) => !('directive' in each)) ?? program
  for (const [node, parent] of nodesOfLine(program)) {
    const isTop = parent === program
    if (node.type === 'FunctionDeclaration' && node.id && isInFunction) {
      const publish = `;globalThis.${node.id.name} = ${node.id.name};`
      declared.var.push(node.id.name)
      if (isTop) edits.wrap({ start: first.start, end: program.end }, publish)
      else edits.wrap(node, '', publish)
    } else if (node.type === 'ClassDeclaration' && node.id && isTop) {
      declared.let.push(node.id.name)
      edits.wrap(node, `void (${node.id.name} = `, ');')
    } else if (node.type === 'VariableDeclaration') {
      const { kind, start, declarations } = node
      if (kind === 'var' ? !isInFunction : !isTop || kind.endsWith('using')) continue
      const names = declarations.flatMap(({ id }) => namesIn(id))
      if (kind === 'const' && !isInFunction && !names.some(isVariable)) {
        declared.const.push(...names)
        edits.wrap(node, '{', `;${HELPERS}.declareConstants({ ${names.join()} })}`)
        continue
      }
      declared[kind === 'var' ? 'var' : 'let'].push(...names)
      edits.blank(start, kind)
      if (('left' in parent && parent.left === node) || ('init' in parent && parent.init === node)) continue
      const end = declarations.at(-1)?.end ?? node.end
      edits.wrap({ start, end }, 'void (', end === node.end ? ');' : ')')
    }
  }
  return declared
}

function namesIn(pattern: AnyNode): string[] {
  if (pattern.type === 'Identifier') return [pattern.name]
  if (pattern.type === 'Property') return namesIn(pattern.value)
  if (pattern.type === 'AssignmentPattern') return namesIn(pattern.left)
  return childrenOf(pattern).flatMap(namesIn)
}
