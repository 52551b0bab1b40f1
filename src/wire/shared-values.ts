import type { Json } from '../core/json.ts'

/** Texts that are remembered. A cluster has far fewer different definitions of services. */
const MAX_TEXTS = 4_096
/** A longer value is rarely the same in two entries. */
const MAX_LENGTH = 512

const values = new Map<string, Json>()
const names = new Map<string, string>()

/**
 * Returns an equal value of an earlier meta, if there is one, and otherwise the value itself. So the functions or the
 * metadata of 1,000 instances of one service are in memory once. The caller must freeze its value if it gets that back:
 * others will see it too.
 */
export function shareValue(value: Json): Json {
  const text = JSON.stringify(value)
  return text.length > MAX_LENGTH ? value : share(values, text, value)
}

/** Returns an equal topic or reason of an earlier write, if there is one. So all entries of a topic share one string. */
export const shareName = (name: string): string => share(names, name, name)

function share<Value>(shared: Map<string, Value>, text: string, value: Value): Value {
  const known = shared.get(text)
  if (known !== undefined) return known
  // Starts again when it is full, so that it cannot keep the values of entries that are gone.
  if (shared.size === MAX_TEXTS) shared.clear()
  shared.set(text, value)
  return value
}
