import type { JsonObject } from '../core/json.ts'
import { withFields, type Row } from './metas.ts'
import type {
  PresenceCount,
  PresenceCountMessage,
  PresenceMessage,
  PresenceMeta,
  PresenceState,
} from './types.ts'

/** Metas that join and leave a topic together. */
export interface Change {
  readonly joins: Row[]
  readonly leaves: Row[]
}

/** The result of the option `fetch`. */
export interface Fetched {
  /** `nothing`: the messages are the same as after a failure. */
  readonly outcome: 'data' | 'nothing' | 'failed'
  readonly fieldsByKey: ReadonlyMap<string, JsonObject>
  readonly metasByRef: ReadonlyMap<string, PresenceMeta>
}

/** Groups metas by key, and adds what was fetched. */
export function group(rows: Iterable<Row>, fetched?: Fetched): PresenceState {
  const state = Object.create(null) as Record<string, { metas: PresenceMeta[] }>
  for (const { key, meta } of rows) {
    const presence = (state[key] ??= { ...fetched?.fieldsByKey.get(key), metas: [] })
    // Feeds share a result, but `phx_ref_prev` depends on what each has sent.
    const fields = fetched?.metasByRef.get(meta.phx_ref)
    presence.metas.push(fields === undefined ? meta : withFields(meta, fields))
  }
  return state
}

export const stateMessage = (topic: string, rows: readonly Row[], fetched?: Fetched): PresenceMessage =>
  messageOf(topic, 'presence_state', group(rows, fetched))

export const diffMessage = (topic: string, { joins, leaves }: Change, fetched?: Fetched): PresenceMessage =>
  messageOf(topic, 'presence_diff', { joins: group(joins, fetched), leaves: group(leaves, fetched) })

export const countMessage = (topic: string, count: PresenceCount): PresenceCountMessage =>
  messageOf(topic, 'presence_count', count)

/** `json` is not enumerable, so a caller who serialises the message does not send everything twice. */
function messageOf<Event extends string, Payload>(
  topic: string,
  event: Event,
  payload: Payload,
): { topic: string; event: Event; payload: Payload; json: string } {
  const message = { topic, event, payload }
  return Object.defineProperty(message, 'json', { value: JSON.stringify(message) }) as typeof message & {
    json: string
  }
}
