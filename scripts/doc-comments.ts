import { readFileSync } from 'node:fs'
import ts from 'typescript'

/** A member of an interface, or a string in a list, with its doc comment. */
export interface Documented {
  readonly name: string
  readonly isOptional: boolean
  /** The sentences of the comment's first paragraph. */
  readonly sentences: readonly string[]
}

const parse = (file: string): ts.SourceFile =>
  ts.createSourceFile(file, readFileSync(file, 'utf8'), ts.ScriptTarget.Latest, true)

/** The members that an interface declares itself, without inherited ones. */
export function membersOf(file: string, name: string): Documented[] {
  const found = parse(file)
    .statements.filter(ts.isInterfaceDeclaration)
    .find((each) => each.name.text === name)
  if (found === undefined) throw new Error(`${file} has no interface ${name}`)
  return found.members.map((member) => ({
    name: member.name?.getText() ?? '',
    isOptional: member.questionToken !== undefined,
    sentences: sentencesAbove(member),
  }))
}

/** The strings of `const name = [...] as const`. */
export function itemsOf(file: string, name: string): Documented[] {
  const value = parse(file)
    .statements.filter(ts.isVariableStatement)
    .flatMap((statement) => statement.declarationList.declarations)
    .find((each) => each.name.getText() === name)?.initializer
  if (value === undefined || !ts.isAsExpression(value) || !ts.isArrayLiteralExpression(value.expression))
    throw new Error(`${file} has no constant list ${name}`)
  return value.expression.elements
    .filter(ts.isStringLiteral)
    .map((item) => ({ name: item.text, isOptional: false, sentences: sentencesAbove(item) }))
}

function sentencesAbove(node: ts.Node): string[] {
  const trivia = node.getFullText().slice(0, node.getLeadingTriviaWidth())
  const [, comment = ''] = /\/\*\*([^]*)\*\//.exec(trivia) ?? []
  const [paragraph = ''] = comment
    .replaceAll(/^ *\* ?/gm, '')
    .trim()
    .split('\n\n')
  return paragraph === '' ? [] : paragraph.replaceAll('\n', ' ').split(/(?<=\.) /)
}
