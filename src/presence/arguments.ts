import type { JsonObject } from '../core/json.ts'
import { applyToJson, checkString } from '../tracker/arguments.ts'
import { argumentError, isRecord } from '../base/validation.ts'

/** The other topics have the addresses of nodes, the services and the levers. No browser must get them. */
export const isUserTopic = (topic: string): boolean =>
  !topic.startsWith('$') && !topic.startsWith('rollcall/')

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function checkTopic(topic: string): void {
  checkString('topic', topic)
  if (isUserTopic(topic)) return
  throw argumentError('The topic', topic, 'topics that begin with $ or rollcall/ belong to the library')
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function keyOf(key: unknown): string {
  if (typeof key === 'string') return key
  if (typeof key === 'bigint' || Number.isSafeInteger(key)) return String(key)
  throw argumentError('The key', key, 'a key must be a string, a safe integer or a bigint')
}

/** Returns each key once. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function keysOf(keys: unknown): string[] {
  if (typeof keys !== 'object' || keys === null || !(Symbol.iterator in keys)) {
    throw argumentError('The list of keys', keys, 'must be an array, a Set or another iterable object')
  }
  return [...new Set(Array.from(keys as Iterable<unknown>, keyOf))]
}

/** Returns the meta as JSON has it. Throws as `applyToJson`, and `ROLLCALL_INVALID_META` unless it can hold a `phx_ref`. */
export function checkedMeta(meta: unknown, maxBytes: number): JsonObject {
  const copy = isRecord(meta) ? applyToJson(meta, maxBytes) : meta
  if (isRecord(copy)) return copy as JsonObject
  throw argumentError('The meta', copy, 'must be an object', 'ROLLCALL_INVALID_META')
}
