import type { JsonObject } from '../../core/json.ts'
import { isRecord, printValue } from '../../base/validation.ts'
import type { Fault } from '../definition/validation.ts'
import type { MetadataFilter, MetadataValue } from '../api/lookups.ts'

/** The accepted values of each field. A copy, because the caller may change its filter. */
export type MetadataRules = ReadonlyMap<string, readonly MetadataValue[]>

const isValue = (value: unknown): value is MetadataValue =>
  value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value)

const valuesOf = (wanted: unknown): readonly unknown[] => (Array.isArray(wanted) ? wanted : [wanted])

/** Why this is not a filter of metadata; undefined when it is. */
export function filterFault(filter: unknown): Fault {
  if (!isRecord(filter)) return 'must be an object of fields and their values'
  for (const [field, wanted] of Object.entries(filter)) {
    if (valuesOf(wanted).every(isValue)) continue
    return `${printValue(field)} must be a string, a number, a boolean or null, or a list of these`
  }
  return undefined
}

/** Prepares a valid filter. */
export const readFilter = (filter: MetadataFilter): MetadataRules =>
  new Map(Object.entries(filter).map(([field, wanted]) => [field, valuesOf(wanted).filter(isValue)]))

/** The first field of the metadata that has none of its accepted values. Undefined when all have one. */
export function failingField(rules: MetadataRules, metadata: JsonObject): string | undefined {
  for (const [field, values] of rules) {
    if (!Object.hasOwn(metadata, field) || !values.includes(metadata[field] as MetadataValue)) return field
  }
  return undefined
}

/** Whether this filter, which is not checked yet, would give these rules. */
export function isSameFilter(rules: MetadataRules | undefined, filter: unknown): boolean {
  if (rules === undefined || !isRecord(filter)) return rules === filter
  const fields = Object.keys(filter)
  return (
    fields.length === rules.size &&
    fields.every((field) => {
      const [known, wanted] = [rules.get(field), valuesOf(filter[field])]
      return known?.length === wanted.length && known.every((value, at) => value === wanted[at])
    })
  )
}

/** A text that differs for most filters. Accepts any value. */
export function filterKey(filter: unknown): string {
  if (!isRecord(filter)) return ''
  return Object.values(filter).flatMap(valuesOf).filter(isValue).join('\n')
}
