import type { Schema } from '../base/json-schema.ts'
import { nameFault } from '../core/name.ts'
import { invalid } from './check.ts'

const RULES: Readonly<Record<string, readonly [rule: string, holds: (value: unknown) => boolean]>> = {
  boolean: ['true or false', (value) => typeof value === 'boolean'],
  number: [
    'a number of at least 0',
    (value) => typeof value === 'number' && value >= 0 && value <= Number.MAX_SAFE_INTEGER,
  ],
  string: [
    'a text without control characters',
    (value) => value === '' || nameFault(value, Infinity) === undefined,
  ],
  array: ['an array', Array.isArray],
  object: ['an object', (value) => typeof value === 'object' && value !== null],
}

/**
 * Checks a parsed JSON value of a peer, and returns a frozen copy without unknown fields. A missing value counts as null where that
 * is allowed. Throws `ROLLCALL_FRAME_INVALID`.
 */
export function checkShape(
  { anyOf, type = '', items, properties, required }: Schema,
  value: unknown,
  what: string,
): unknown {
  if (anyOf?.[0] !== undefined)
    return value === null || value === undefined ? null : checkShape(anyOf[0], value, what)
  const [rule, holds] = RULES[type === 'integer' ? 'number' : type] ?? []
  if (holds?.(value) !== true) throw invalid(`${what} must be ${rule}`)
  if (items !== undefined)
    return Object.freeze((value as unknown[]).map((item) => checkShape(items, item, what)))
  if (properties === undefined) return value
  const copy: Record<string, unknown> = {}
  for (const name in properties) {
    const field = (value as Record<string, unknown>)[name]
    if (field !== undefined || required?.includes(name) === true)
      copy[name] = checkShape(properties[name] as Schema, field, name)
  }
  return Object.freeze(copy)
}
