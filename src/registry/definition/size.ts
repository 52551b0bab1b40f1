import { copyJson } from '../../core/copy-json.ts'
import type { JsonObject } from '../../core/json.ts'
import { RollcallError } from '../../base/errors.ts'
import type { ServiceSpec } from '../api/types.ts'
import { isTable } from './validation.ts'

/** No message between nodes can be longer. It is the limit where no node is known, as in `defineService`. */
export const MAX_SERVICE_BYTES = 64 * 1024 * 1024

/** The tracker's limit of nesting is 64, and a service adds one level. */
const MAX_METADATA_DEPTH = 63

/** No function or capability is shorter as JSON than `"a":"b",`. */
const LEAST_ROW_BYTES = 8

/** Throws `ROLLCALL_LIMIT_EXCEEDED` for more functions or capabilities than `maxBytes` can hold. It reads none of them. */
export function checkTableSizes(spec: ServiceSpec, maxBytes: number): void {
  for (const field of ['functions', 'capabilities'] as const) {
    const table = spec[field]
    const rows = isTable(table) ? Object.keys(table).length : 0
    if (rows * LEAST_ROW_BYTES > maxBytes)
      throw tooLarge(spec, `${rows} ${field} are longer than ${maxBytes} bytes of JSON`)
  }
}

/** Throws as `copyJson`. */
export function copyMetadata(spec: ServiceSpec, maxBytes: number): JsonObject {
  try {
    const limits = { maxBytes: Math.min(maxBytes, MAX_SERVICE_BYTES), maxDepth: MAX_METADATA_DEPTH }
    return copyJson(spec.metadata, limits) as JsonObject
  } catch (error) {
    const isLimit = error instanceof RollcallError && error.code === 'ROLLCALL_LIMIT_EXCEEDED'
    throw isLimit ? tooLarge(spec, error.message) : error
  }
}

const tooLarge = ({ name }: ServiceSpec, why: string): RollcallError =>
  new RollcallError('ROLLCALL_LIMIT_EXCEEDED', `cannot offer ${JSON.stringify(name)}: ${why}`)
