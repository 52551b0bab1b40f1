import { parse, type ValueNode } from '@humanwhocodes/momoa'
import { printValue } from '../../base/validation.ts'
import { normalizeOptions } from './normalize-options.ts'
import { fileSource, readText, sourceError, splitLines, type Source, type Warn } from './text-file.ts'

/** A string, or something outside of strings that JSON does not have: `Infinity`, or a space of another kind. */
const NOT_JSON = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"|\bInfinity\b|[^\S\r\n\t ]|[\u200B\u2060]/g

const WHOLE_STRING = /"[ !#-[\]-\uFFFF]*(?:\\.[ !#-[\]-\uFFFF]*)*"/g

const RULES =
  'JSON has straight double quotes, \\\\ for each \\, no comments, and no comma after the last item'

/**
 * Reads options or routes as JSON, in which a number can also be `Infinity`. Warns of a name that an object has twice,
 * whose last value counts. Only `outlierErrors`, `http.requestsPerSecond` and the options of `http` that end in `PerAddress` accept
 * `Infinity`.
 *
 * Throws `ROLLCALL_CONFIG_FILE`. Not with the error of `JSON.parse`, which has no line, and quotes the text.
 */
export function readJsonFile(path: string, warn: Warn): unknown {
  const source = fileSource(path)
  const text = splitLines(readText(path))
    .join('\n')
    .replaceAll(NOT_JSON, (found) => (found === 'Infinity' ? '1e999999' : found.length === 1 ? ' ' : found))
  if (text.trim() === '') throw sourceError(source, 'must contain valid JSON, but is empty')
  // The parser accepts tabs and line breaks in a string, so it would find no fault, or one in a later line.
  const open = text.split('\n').findIndex((line) => line.replaceAll(WHOLE_STRING, '').includes('"'))
  if (open >= 0)
    throw sourceError(source, 'must contain valid JSON: a text has a tab, or lacks its last quote', open + 1)
  try {
    warnOfRepeats(parseTree(text, source), source, warn)
    return normalizeOptions(JSON.parse(text))
  } catch (error) {
    throw error instanceof RangeError ? sourceError(source, 'has too many levels of brackets') : error
  }
}

function parseTree(text: string, source: Source): ValueNode {
  try {
    return parse(text).body
  } catch (error) {
    if (error instanceof RangeError) throw error
    const { line = 1, column = 1 } = error as { readonly line?: number; readonly column?: number }
    throw sourceError(source, `must contain valid JSON, but fails at column ${column}. ${RULES}`, line)
  }
}

function warnOfRepeats(node: ValueNode, source: Source, warn: Warn): void {
  if (node.type === 'Array') for (const { value } of node.elements) warnOfRepeats(value, source, warn)
  if (node.type !== 'Object') return
  const names = new Set<string>()
  for (const { name, value } of node.members) {
    const text = name.type === 'String' ? name.value : name.name
    if (names.has(text))
      warn(`${source.place(name.loc.start.line)} has ${printValue(text)} again. Only the last value counts`)
    names.add(text)
    warnOfRepeats(value, source, warn)
  }
}
