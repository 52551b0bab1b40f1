import { copyAndMeasure } from '../core/copy-json.ts'
import type { Json } from '../core/json.ts'
import { isLonger, nameFault, utf8Length } from '../core/name.ts'
import { RollcallError } from '../base/errors.ts'
import { WIRE_LIMITS } from '../wire/limits.ts'
import { NODE_TOPIC } from './membership/node-entry.ts'
import { Monitor, refuseOtherVersion } from './monitors/monitor.ts'
import { URGENT_META_BYTES } from './options.ts'
import { printValue } from '../base/validation.ts'

/**
 * Copies and deep-freezes a meta, so that later changes by the caller have no effect. Leaves out properties that are
 * `undefined`.
 *
 * Throws `ROLLCALL_INVALID_META` for a value that JSON cannot hold unchanged. Throws `ROLLCALL_LIMIT_EXCEEDED` if the
 * meta is too deep, or longer than `maxBytes` as JSON.
 */
export function copyMeta(meta: unknown, maxBytes: number): Json {
  const { copy, mostBytes } = copyAndMeasure(meta, {
    maxBytes,
    maxDepth: WIRE_LIMITS.maxMetaDepth,
    omitsUndefined: true,
  })
  if (mostBytes <= maxBytes) return copy
  const text = JSON.stringify(copy)
  if (isLonger(text, maxBytes)) {
    throw new RollcallError(
      'ROLLCALL_LIMIT_EXCEEDED',
      `meta is ${utf8Length(text)} bytes of JSON, the limit is ${maxBytes}`,
    )
  }
  return copy
}

/**
 * Like `copyMeta`, but a value that has `toJSON` is replaced by its result. The size check is rough: it refuses only a meta that is too
 * large even for an urgent write. The write checks the exact size later.
 */
export const applyToJson = (meta: unknown, maxBytes: number): Json =>
  copyAndMeasure(meta, {
    maxBytes,
    spareBytes: URGENT_META_BYTES,
    maxDepth: WIRE_LIMITS.maxMetaDepth,
    omitsUndefined: true,
    callsToJson: true,
  }).copy

/**
 * Checks the arguments that identify an entry. Throws `ROLLCALL_INVALID_ARGUMENT`, or `ROLLCALL_LIMIT_EXCEEDED` for a
 * name that is too long.
 */
export function checkEntryKey(monitor: Monitor, topic: string, key: string, maxKeyBytes: number): void {
  checkMonitor(monitor)
  checkName('topic', topic, maxKeyBytes)
  checkName('key', key, maxKeyBytes)
  if (topic === NODE_TOPIC) {
    throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', `the topic ${NODE_TOPIC} is reserved`)
  }
}

/**
 * Checks a topic, a key or a reason. Throws `ROLLCALL_LIMIT_EXCEEDED` above `maxBytes`, and
 * `ROLLCALL_INVALID_ARGUMENT` for every other fault.
 *
 * @param what - the argument, for the message
 */
export function checkName(what: string, value: unknown, maxBytes: number): asserts value is string {
  const fault = nameFault(value, maxBytes)
  if (fault === undefined) return
  const isTooLong = typeof value === 'string' && isLonger(value, maxBytes)
  throw new RollcallError(
    isTooLong ? 'ROLLCALL_LIMIT_EXCEEDED' : 'ROLLCALL_INVALID_ARGUMENT',
    `${what} ${fault}, not ${describeName(value)}`,
  )
}

/** Throws `ROLLCALL_INVALID_ARGUMENT` for any other value. */
export function checkMonitor(monitor: unknown): void {
  if (monitor instanceof Monitor) return
  refuseOtherVersion(monitor)
  throw new RollcallError(
    'ROLLCALL_INVALID_ARGUMENT',
    `monitor must be a Monitor, not ${printValue(monitor)}`,
  )
}

/** Throws `ROLLCALL_INVALID_ARGUMENT` for any other value. */
export function checkString(what: string, value: unknown): void {
  if (typeof value === 'string') return
  throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', `${what} must be a string, not ${printValue(value)}`)
}

/** A topic and key, for an error message. */
export const describeKey = (topic: string, key: string): string =>
  `${printValue(key)} in ${printValue(topic)}`

function describeName(value: unknown): string {
  if (typeof value !== 'string') return printValue(value)
  return value.length > 64 ? `one of ${utf8Length(value)} bytes` : JSON.stringify(value)
}
