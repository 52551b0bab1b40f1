import ts from 'typescript'

/** The interfaces whose objects a program makes. It does not make the others, so they may get required members. */
const MADE_BY_PROGRAMS = /(?:Options|Spec|Route|^Transport|^Channel|^Clock|^Timer|^Random|^Logger)$/

const nameOf = (statement: ts.Statement): string =>
  (ts.isVariableStatement(statement)
    ? statement.declarationList.declarations[0]!
    : (statement as ts.ClassDeclaration)
  ).name?.getText() ?? ''

const textOf = (node: ts.Node): string => node.getText().replaceAll(/\s+/g, ' ')

/** What a report of API Extractor promises to programs, and what it demands of them, as one line for each fact. */
class Surface {
  readonly promises = new Set<string>()
  /** Each with the fact that it belongs to. */
  readonly demands = new Map<string, string>()
  readonly #statements: readonly ts.Statement[]
  readonly #seen = new Set<string>()

  constructor(report: string) {
    const code = /```ts\n([^]*)```/.exec(report)![1]!
    this.#statements = ts.createSourceFile('report.ts', code, ts.ScriptTarget.Latest, true).statements
    for (const namespace of this.#statements.filter(ts.isModuleDeclaration)) {
      for (const specifier of /export \{(.*?)\}/.exec(textOf(namespace))![1]!.split(',')) {
        const names = specifier.trim().split(' as ')
        this.promises.add(`${namespace.name.text} exports ${names.at(-1)}`)
        this.#addDeclaration(names[0]!, true)
      }
    }
  }

  /** A class that is neither exported nor inherited from is an inner part, even if a type mentions it. */
  #addDeclaration(name: string, isPublic: boolean): void {
    const statements = this.#statements.filter((each) => nameOf(each) === name)
    if (this.#seen.has(name) || (!isPublic && statements.some(ts.isClassDeclaration))) return
    this.#seen.add(name)
    for (const statement of statements) {
      this.promises.add(name)
      if (ts.isInterfaceDeclaration(statement) || ts.isClassDeclaration(statement)) {
        for (const base of statement.heritageClauses ?? []) {
          if (base.token !== ts.SyntaxKind.ExtendsKeyword) continue
          for (const type of base.types) {
            this.#addDeclaration(textOf(type.expression), true)
            this.#addType(`${name} extends`, type)
          }
        }
        this.#addMembers(name, statement.members)
      } else if (ts.isFunctionDeclaration(statement)) this.#addSignature(name, statement)
      else if (ts.isTypeAliasDeclaration(statement)) this.#addType(name, statement.type)
      else if (ts.isVariableStatement(statement))
        this.#addType(name, statement.declarationList.declarations[0]!.type)
    }
  }

  #addMembers(owner: string, members: readonly (ts.ClassElement | ts.TypeElement)[]): void {
    for (const member of members) {
      const path = `${owner}.${member.name?.getText() ?? 'constructor'}`
      this.promises.add(path)
      if ((member as ts.TypeElement).questionToken === undefined) {
        if (MADE_BY_PROGRAMS.test(owner)) this.demands.set(path, owner)
        else this.promises.add(`${path} is always there`)
      }
      // The texts of errors are not public.
      if (owner === 'ERROR_CODES') continue
      if (ts.isFunctionLike(member)) this.#addSignature(path, member)
      else this.#addType(path, (member as ts.PropertySignature).type)
    }
  }

  #addSignature(path: string, { parameters, type }: ts.SignatureDeclaration): void {
    for (const [at, parameter] of parameters.entries()) {
      if (!parameter.questionToken && !parameter.dotDotDotToken) this.demands.set(`${path}(${at + 1})`, path)
      this.#addType(`${path}(${at + 1})`, parameter.type)
    }
    this.#addType(`${path}()`, type)
  }

  #addType(path: string, type: ts.TypeNode | undefined): void {
    if (type === undefined) return
    if (ts.isUnionTypeNode(type)) for (const each of type.types) this.#addType(path, each)
    else if (ts.isTypeLiteralNode(type)) this.#addMembers(path, type.members)
    else if (ts.isFunctionTypeNode(type)) this.#addSignature(path, type)
    else if (ts.isTypeOperatorNode(type) && type.operator === ts.SyntaxKind.ReadonlyKeyword) {
      this.#addType(`${path} readonly`, type.type)
    } else if (ts.isParenthesizedTypeNode(type)) this.#addType(path, type.type)
    else if (ts.isArrayTypeNode(type)) this.#addType(`${path}[]`, type.elementType)
    // A list of codes may grow.
    else if (
      ts.isTupleTypeNode(type) &&
      type.elements.length > 0 &&
      type.elements.every(ts.isLiteralTypeNode)
    ) {
      for (const each of type.elements) this.#addType(`${path}[]`, each)
    } else {
      this.promises.add(`${path}: ${textOf(type)}`)
      for (const [name] of textOf(type).matchAll(/\b[A-Z]\w+/g)) this.#addDeclaration(name, false)
    }
  }
}

/** Compares two reports. Lists all that is gone or changed, and new required options and parameters. */
export function breakingChanges(before: string, after: string): string[] {
  const [old, present] = [new Surface(before), new Surface(after)]
  const gone = [...old.promises].filter((fact) => !present.promises.has(fact))
  const demanded = [...present.demands].filter(
    ([fact, owner]) => !old.demands.has(fact) && old.promises.has(owner),
  )
  return [
    ...gone.map((fact) => `gone or changed: ${fact}`),
    ...demanded.map(([fact]) => `newly required: ${fact}`),
  ]
}
