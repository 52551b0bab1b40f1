import type { Frame, Write } from './frame.ts'
import type { Json, JsonObject } from './json.ts'

// Measured bytes of an entry without its meta, an empty object or array, and any other value.
export const ENTRY_BYTES = 250
const OBJECT_BYTES = 64
const VALUE_BYTES = 16
/** Topics and the names of fields are mostly short, and shared by many entries. Only their length above this counts. */
const SHARED_LENGTH = 16

const excessOf = (name: string): number => Math.max(0, name.length - SHARED_LENGTH)

/** Estimates the memory of a JSON value, bytes. `[{},{}]` takes 20 times as much as its text. */
function heapSizeOf(value: Json): number {
  if (typeof value === 'string') return VALUE_BYTES + value.length
  if (typeof value !== 'object' || value === null) return VALUE_BYTES
  let bytes = OBJECT_BYTES
  if (Array.isArray(value)) for (const inner of value as readonly Json[]) bytes += heapSizeOf(inner)
  else {
    const object = value as JsonObject
    // Not `Object.values`, which makes an array each time. This runs for each entry that arrives.
    for (const key in object) bytes += excessOf(key) + heapSizeOf(object[key] ?? null)
  }
  return bytes
}

/** Estimates the memory of an entry, bytes. */
export const entrySizeOf = ({
  topic = '',
  key,
  meta,
}: {
  readonly topic?: string
  readonly key: string
  readonly meta: Json
}): number => ENTRY_BYTES + excessOf(topic) + key.length + heapSizeOf(meta)

/** Estimates the memory of the metas of a frame, bytes. It is rarely less than the length of their text. */
export function metaSizeOf({ writes }: Frame<Json>): number {
  let bytes = 0
  for (const write of writes) if (write.kind === 'put') bytes += heapSizeOf(write.meta)
  return bytes
}

/** Estimates the memory of the entries that these writes create or replace, bytes. */
export function writesSizeOf(writes: readonly Write<Json>[]): number {
  let bytes = 0
  for (const write of writes) if (write.kind === 'put') bytes += entrySizeOf(write)
  return bytes
}
