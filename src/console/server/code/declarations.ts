import type { AnyNode, Program } from 'acorn'
import { HELPERS, type Edits } from './edits.ts'
import { blanked, childrenOf, nodesOfLine } from './syntax.ts'

/** The global names that an input declares. Its caller declares the first two kinds, and the edited input assigns them. */
export type Declared = Readonly<Record<'var' | 'let' | 'const', string[]>>

/** Like a declaration, a statement that begins so leaves the result of the input as it is. */
const NO_RESULT = 'var {} = '

/**
 * Separates the global declarations of an input from their values. If the value of a plain `const` or `let` fails, V8
 * refuses every later use of its name. And an input that awaits runs in a function, where declarations would be local.
 *
 * So a user can correct a declaration that has failed, and enter it again. The price is that some constants act like `let`,
 * and a later assignment to them succeeds. There are three cases:
 *
 * - The constant is declared again after a declaration of its name has failed.
 * - Its input contains an `await`, as in `const a = await f()`.
 * - A value after the first one calls a function, as in `const a = 1, b = f()`.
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
  for (const [node, parent] of nodesOfLine(program)) {
    const isTop = parent === program
    if (node.type === 'FunctionDeclaration' && node.id && isInFunction) {
      declared.var.push(node.id.name)
      edits.wrap(node, '', `;globalThis.${node.id.name} = ${node.id.name};`)
    } else if (node.type === 'ClassDeclaration' && node.id && isTop) {
      declared.let.push(node.id.name)
      edits.wrap(node, `${NO_RESULT}[${node.id.name} = `, '];')
    } else if (node.type === 'VariableDeclaration') {
      const { kind, start, declarations } = node
      if (kind === 'var' ? !isInFunction : !isTop || kind.endsWith('using')) continue
      const names = declarations.flatMap(({ id }) => namesIn(id))
      // Constants become global at the end of their declaration. That is too late for a function that it calls.
      if (
        kind === 'const' &&
        !isInFunction &&
        !names.some(isVariable) &&
        !declarations.slice(1).some(calls)
      ) {
        declared.const.push(...names)
        edits.wrap(node, '{', `;${NO_RESULT}[${HELPERS}.declareConstants({ ${names.join()} })]}`)
        continue
      }
      declared[kind === 'var' ? 'var' : 'let'].push(...names)
      edits.blank(start, kind)
      if (('left' in parent && parent.left === node) || ('init' in parent && parent.init === node)) continue
      const end = declarations.at(-1)?.end ?? node.end
      edits.wrap({ start, end }, `${NO_RESULT}[`, end === node.end ? '];' : ']')
    }
  }
  return declared
}

/** Splits an input into its global functions and its other statements. Each keeps its line and column. */
export function separateFunctions(code: string, program: Program): { functions: string; rest: string } {
  let [functions, rest] = ['', '']
  for (const node of program.body) {
    const gap = blanked(code.slice(rest.length, node.start))
    const text = code.slice(node.start, node.end)
    const empty = `;${blanked(text.slice(1))}`
    functions += gap + (node.type === 'FunctionDeclaration' || 'directive' in node ? text : empty)
    rest += gap + (node.type === 'FunctionDeclaration' ? empty : text)
  }
  return { functions, rest }
}

const calls = (node: AnyNode): boolean =>
  [...nodesOfLine(node)].some(([{ type }]) => /^(?:Call|New|TaggedTemplate)Expression$/.test(type))

function namesIn(pattern: AnyNode): string[] {
  if (pattern.type === 'Identifier') return [pattern.name]
  if (pattern.type === 'Property') return namesIn(pattern.value)
  if (pattern.type === 'AssignmentPattern') return namesIn(pattern.left)
  return childrenOf(pattern).flatMap(namesIn)
}
