import { isError, isPromise } from '../../base/realms.ts'
import type { JsonObject } from '../../core/json.ts'
import type { MetadataSchema } from '../api/types.ts'
import type { Fault } from './validation.ts'

/** Results by schema and metadata. Instances of one service share their metadata, so each is checked once. */
const results = new WeakMap<MetadataSchema, WeakMap<JsonObject, Fault>>()

/** Why this is not a Standard Schema; undefined when it is. Schemas of arktype are functions. */
export function schemaFault(value: unknown): Fault {
  const standard = (Object(value) as Partial<MetadataSchema>)['~standard']
  return typeof standard?.validate === 'function'
    ? undefined
    : 'must be a Standard Schema, such as one of zod, valibot or arktype'
}

/** Why the metadata does not fit the schema; undefined when it does. Never throws. */
export function metadataFault(schema: MetadataSchema, metadata: JsonObject): Fault {
  const known = results.getOrInsertComputed(schema, () => new WeakMap())
  return known.getOrInsertComputed(metadata, () => validate(schema, metadata))
}

function validate(schema: MetadataSchema, metadata: JsonObject): Fault {
  try {
    const result = schema['~standard'].validate(metadata)
    if (isPromise(result)) {
      result.catch(() => undefined)
      return 'the schema is asynchronous, but a lookup cannot wait'
    }
    if (result.issues === undefined) return undefined
    const [{ message, path = [] } = { message: 'it is not valid' }] = result.issues
    const keys = path.map((step) => String(typeof step === 'object' ? step.key : step))
    return keys.length === 0 ? message : `${keys.join('.')}: ${message}`
  } catch (error) {
    // A peer chooses the metadata. It must not be able to make a lookup throw.
    return `the schema threw: ${isError(error) ? error.message : String(error)}`
  }
}
