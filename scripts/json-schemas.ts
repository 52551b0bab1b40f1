// Derives JSON schemas from the types of the source, so that each shape is written only once.
import ts from 'typescript'
import type { Schema } from '../src/base/json-schema.ts'

interface Field {
  readonly name: string
  /** Its doc comment. */
  readonly text: string
}

/** A number is a count, unless it is listed here, or its name says that it is a time and its comment does not call it whole. */
const TIME = /Ms$|^(?:at|until)$|At$|Since$/
const NUMBERS: Readonly<Record<string, Schema>> = {
  clockOffsetMs: { type: 'number' },
  weight: { type: 'number', minimum: 0 },
  percent: { type: 'number', minimum: 0, maximum: 100 },
  maxShare: { type: 'number', minimum: 0, maximum: 1 },
}

const numberOf = ({ name, text }: Field): Schema =>
  NUMBERS[name] ?? { type: TIME.test(name) && !text.includes('whole') ? 'number' : 'integer', minimum: 0 }

const has = (type: ts.Type, flags: ts.TypeFlags): boolean => (type.flags & flags) !== 0

/**
 * The schema of each member of an interface. Where one of these types occurs in another, the schema refers to it.
 *
 * @param isDescribed - doc comments become descriptions
 */
function schemasOf(file: string, name: string, isDescribed: boolean): Record<string, Schema> {
  const options = {
    strict: true,
    allowImportingTsExtensions: true,
    module: ts.ModuleKind.NodeNext,
    noEmit: true,
  }
  const program = ts.createProgram([file], options)
  const checker = program.getTypeChecker()
  const list = program
    .getSourceFile(file)
    ?.statements.find((each) => ts.isInterfaceDeclaration(each) && each.name.text === name)
  if (list === undefined) throw new Error(`${file} has no interface ${name}`)
  const named = new Map(
    checker
      .getTypeAtLocation(list)
      .getProperties()
      .map((each) => [checker.getTypeOfSymbol(each), each.name]),
  )

  const textOf = (symbol: ts.Symbol | undefined): string =>
    ts.displayPartsToString(symbol?.getDocumentationComment(checker))

  /** `variants` are the members of a union. */
  function schemaOf(variants: readonly ts.Type[], field: Field): Schema {
    const types = [...new Set(variants.flatMap((type) => (type.isUnion() ? type.types : type)))]
    const values = types.filter(
      (type) => !has(type, ts.TypeFlags.Null | ts.TypeFlags.Undefined | ts.TypeFlags.Never),
    )
    const isNamed = (type: ts.Type): boolean =>
      new Set(type.isUnion() ? type.types : [type]).symmetricDifference(new Set(values)).size === 0
    const found = named.keys().find(isNamed)
    const schema =
      found === undefined ? valueOf(values, field) : { $ref: `#/components/schemas/${named.get(found)}` }
    return types.some((type) => has(type, ts.TypeFlags.Null)) ? { anyOf: [schema, { type: 'null' }] } : schema
  }

  function valueOf(types: readonly ts.Type[], field: Field): Schema {
    const [first] = types
    const are = (flags: ts.TypeFlags): boolean =>
      types.every((type) => (type.isIntersection() ? type.types : [type]).some((part) => has(part, flags)))
    if (first === undefined || are(ts.TypeFlags.Unknown)) return {}
    // Later versions add error codes.
    if (types.every((type) => type.isStringLiteral()) && !types[0]?.value.startsWith('ROLLCALL_'))
      return { type: 'string', enum: types.map(({ value }) => value).sort() }
    if (are(ts.TypeFlags.StringLike)) return { type: 'string' }
    if (are(ts.TypeFlags.NumberLike)) return numberOf(field)
    if (are(ts.TypeFlags.BooleanLike))
      return types.length === 1 ? { const: checker.typeToString(first) === 'true' } : { type: 'boolean' }
    // Any JSON.
    if (!are(ts.TypeFlags.Object)) return {}
    const items = checker.isArrayType(first) ? first.getNumberIndexType() : undefined
    if (items !== undefined) return { type: 'array', items: schemaOf([items], field) }
    const [property] = first.getProperties()
    const values = property?.name.startsWith('ROLLCALL_')
      ? checker.getTypeOfSymbol(property)
      : first.getStringIndexType()
    if (values === undefined) return objectOf(types)
    const isJson = checker.typeToString(values) === 'Json'
    return { type: 'object', additionalProperties: isJson || schemaOf([values], { name: '', text: '' }) }
  }

  /** A field is required if each of the variants always has it. */
  function objectOf(variants: readonly ts.Type[]): Schema {
    const isPublic = (symbol: ts.Symbol): boolean =>
      !symbol.getJsDocTags().some((tag) => tag.name === 'internal')
    const fields = Map.groupBy(
      variants.flatMap((type) => type.getProperties()).filter(isPublic),
      (symbol) => symbol.name,
    )
    const [properties, required]: [Record<string, Schema>, string[]] = [{}, []]
    for (const [field, symbols] of fields) {
      const types = symbols.map((symbol) => checker.getTypeOfSymbol(symbol))
      const texts = new Set(symbols.map(textOf))
      const text = texts.size === 1 ? [...texts].join().replaceAll(/\n(?![-\n])/g, ' ') : ''
      properties[field] = {
        ...schemaOf(types, { name: field, text }),
        ...(isDescribed && text && { description: text }),
      }
      const mayBeMissing = types.some(
        (type) => type.isUnion() && type.types.some((each) => has(each, ts.TypeFlags.Undefined)),
      )
      if (symbols.length === variants.length && !mayBeMissing) required.push(field)
    }
    return { type: 'object', properties, required }
  }

  return Object.fromEntries(
    named.entries().map(([type, key]) => [key, objectOf(type.isUnion() ? type.types : [type])]),
  )
}

/** The generated files, each with the file whose interface `Shapes` lists its types. */
export const SCHEMA_FILES = [
  { target: 'src/wire/generated/schemas.ts', source: 'src/wire/view.ts', isDescribed: false },
  {
    target: 'src/http/openapi/generated/schemas.ts',
    source: 'src/http/shapes.ts',
    isDescribed: true,
  },
] as const

export function contentOf({ source, isDescribed }: (typeof SCHEMA_FILES)[number]): string {
  const json = JSON.stringify(schemasOf(source, 'Shapes', isDescribed), null, 1)
  return `// Generated by \`npm run generate\` from ${source}. Do not edit it.\nexport const SHAPES = ${json} as const\n`
}
