import { isRecord } from '../base/validation.ts'

/** The options that contain further options. Any other object, such as `metadata` or `env`, is the user's data. */
const SECTIONS = new Set(['http', 'proxy', 'docker', 'routes', 'service', 'retry', 'pool', 'connect'])

/** Among the names of options, those of numbers. */
const NUMERIC =
  /^(?:port|limit|retryBudget|flapLimit|fullMeshNodes|largeDegree)$|^(?:max|min)[A-Z]|[a-z](?:Ms|PerSecond|Errors)$/

/** Converts the options that are numbers. Templates and strict JSON write them as texts: "8080", "Infinity". */
export function withNumbers(options: unknown): unknown {
  if (Array.isArray(options)) return options.map(withNumbers)
  if (!isRecord(options)) return options
  return Object.fromEntries(Object.entries(options).map(([name, value]) => [name, convert(name, value)]))
}

function convert(name: string, value: unknown): unknown {
  if (SECTIONS.has(name)) return withNumbers(value)
  // "1.000" stays a text, because it is a thousand in many countries.
  const isNumber = typeof value === 'string' && NUMERIC.test(name) && /^(?:Infinity|(?:0\.)?\d+)$/.test(value)
  return isNumber ? Number(value) : value
}
