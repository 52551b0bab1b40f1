import { createHash } from 'node:crypto'
import { BoundedMap } from '../base/bounded-map.ts'
import type { Entry, NodeId } from '../core/frame.ts'
import type { Json, JsonObject } from '../core/json.ts'
import { isRecord } from '../base/validation.ts'
import type { PresenceMeta } from './types.ts'

/** One meta of one key. */
export interface Row {
  readonly key: string
  readonly meta: PresenceMeta
}

/** 72 bits. A browser gets one ref for each meta, and the node id and the incarnation would have 66 characters. */
const PREFIX_LENGTH = 12
const CACHED_NODES = 10_000

/** Turns entries into metas of Phoenix. The refs are not stored in the entries, so those of a plain tracker have them too. */
export class Metas {
  readonly #prefixes = new BoundedMap<NodeId, { readonly incarnation: number; readonly text: string }>(
    CACHED_NODES,
  )
  /** `phx_ref_prev` by `phx_ref`. */
  readonly #previous = new Map<string, string>()

  /** Returns a new object. Refs in the meta of the entry are dropped. A meta that is no object becomes `{ value }`. */
  rowOf(entry: Entry<Json>): Row {
    const fields = isRecord(entry.meta) ? entry.meta : { value: entry.meta }
    const ref = this.#refOf(entry)
    const previous = wasUpdated(entry) ? this.#previous.get(ref) : undefined
    return {
      key: entry.key,
      meta: withFields({ phx_ref: ref, phx_ref_prev: previous }, fields),
    }
  }

  /** Notes that `entry` replaces `previous`, until `forget`. */
  link(entry: Entry<Json>, previous: Entry<Json>): void {
    this.#previous.set(this.#refOf(entry), this.#refOf(previous))
  }

  forget(entry: Entry<Json>): void {
    if (wasUpdated(entry)) this.#previous.delete(this.#refOf(entry))
  }

  #refOf({ node, incarnation, version }: Entry<Json>): string {
    let prefix = this.#prefixes.get(node)
    if (prefix?.incarnation !== incarnation) {
      const hash = createHash('sha256').update(`${incarnation} ${node}`).digest('base64url')
      prefix = { incarnation, text: hash.slice(0, PREFIX_LENGTH) }
      this.#prefixes.set(node, prefix)
    }
    return prefix.text + version.toString(36)
  }
}

const wasUpdated = ({ ref, version }: Entry<Json>): boolean => version !== ref

/** A meta with the same refs, and other fields. */
export function withFields(
  {
    phx_ref: ref,
    phx_ref_prev: previous,
  }: { readonly phx_ref: string; readonly phx_ref_prev?: string | undefined },
  fields: JsonObject,
): PresenceMeta {
  const meta: Record<string, Json> = { ...fields, phx_ref: ref }
  if (previous !== undefined) meta['phx_ref_prev'] = previous
  else if (Object.hasOwn(meta, 'phx_ref_prev')) delete meta['phx_ref_prev']
  return meta as PresenceMeta
}
