import { copyJson } from '../core/copy-json.ts'
import type { Json } from '../core/json.ts'
import { isLonger } from '../core/name.ts'
import { RollcallError } from '../base/errors.ts'
import { aboveLimit, invalid } from './check.ts'
import type { WireLimits } from './limits.ts'
import { shareValue } from './shared-values.ts'

/** Text that may contain a lone surrogate, written as an escape. Only such a text needs the slower check. */
const MAY_HAVE_SURROGATE = /\\ud/

/**
 * Parses a meta. The result is deep-frozen, because all readers share it.
 *
 * The text must be exactly what `JSON.stringify` writes for the value. So every node that passes the entry on writes the
 * text that its owner signed. Throws `ROLLCALL_FRAME_INVALID` or `ROLLCALL_FRAME_LIMIT`.
 */
export function decodeMeta(text: string, limits: WireLimits): Json {
  if (isLonger(text, limits.maxMetaBytes))
    throw aboveLimit(`the meta is longer than ${limits.maxMetaBytes} bytes`)
  let meta: Json
  try {
    meta = JSON.parse(text) as Json
  } catch (error) {
    throw invalid('the meta is not JSON', error)
  }
  if (typeof meta === 'object' && meta !== null)
    shareFields(meta as Record<string, Json>, limits.maxMetaDepth)
  if (JSON.stringify(meta) !== text) throw invalid('the meta is not written as JSON.stringify writes it')
  if (MAY_HAVE_SURROGATE.test(text)) checkText(meta, limits)
  return meta
}

/** Freezes a meta. Its fields are shared with other metas. */
function shareFields(meta: Record<string, Json>, depth: number): void {
  for (const key in meta) {
    const value = meta[key]
    if (typeof value !== 'object' || value === null) continue
    checkDepth(value, depth - 1)
    // An assignment to `__proto__` would set the prototype instead.
    const shared = key === '__proto__' ? value : shareValue(value)
    if (shared === value) freezeDeep(value)
    else meta[key] = shared
  }
  Object.freeze(meta)
}

function checkDepth(value: Json, depthLeft: number): void {
  if (typeof value !== 'object' || value === null) return
  if (depthLeft === 0) throw aboveLimit('the meta is nested too deeply')
  for (const inner of Object.values(value)) checkDepth(inner, depthLeft - 1)
}

function freezeDeep(value: Json): void {
  if (typeof value !== 'object' || value === null) return
  for (const inner of Object.values(value)) freezeDeep(inner)
  Object.freeze(value)
}

function checkText(meta: Json, { maxMetaBytes, maxMetaDepth }: WireLimits): void {
  try {
    copyJson(meta, { maxBytes: maxMetaBytes, maxDepth: maxMetaDepth })
  } catch (error) {
    throw invalid(error instanceof RollcallError ? error.message : 'the meta is not JSON', error)
  }
}
