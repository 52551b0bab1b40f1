import { isRecord } from '../../base/validation.ts'

/** The options that contain further options. Any other object, such as `metadata` or `env`, is the user's data. */
const SECTIONS = new Set(['http', 'proxy', 'docker', 'routes', 'service', 'retry', 'pool', 'connect'])

/** Among the names of options, those of numbers. */
const NUMERIC =
  /^(?:port|limit|keySegment|retryBudget|flapLimit|fullMeshNodes|largeDegree)$|^(?:max|min)[A-Z]|[a-z](?:Ms|PerSecond|Errors)$/

/** The options that are names in the cluster, which must be in Unicode form NFC. A secret or a path stays as it is. */
const NAMES = new Set(['name', 'zone', 'service', 'node', 'function', 'capability'])

/**
 * Converts options from the form in which files have them. Templates and strict JSON write numbers as texts: "8080",
 * "Infinity". Some editors write an accent as a character of its own.
 */
export function normalizeOptions(options: unknown): unknown {
  if (Array.isArray(options)) return options.map(normalizeOptions)
  if (!isRecord(options)) return options
  return Object.fromEntries(Object.entries(options).map(([name, value]) => [name, convert(name, value)]))
}

function convert(name: string, value: unknown): unknown {
  if (NAMES.has(name) && typeof value === 'string') return value.normalize('NFC')
  if (SECTIONS.has(name)) return normalizeOptions(value)
  // "1.000" stays a text, because it is a thousand in many countries.
  const isNumber = typeof value === 'string' && NUMERIC.test(name) && /^(?:Infinity|(?:0\.)?\d+)$/.test(value)
  return isNumber ? Number(value) : value
}
