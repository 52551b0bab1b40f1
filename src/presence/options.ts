import {
  readSettings,
  defaultsOf,
  FUNCTION,
  between,
  type OptionTable,
  type Resolved,
} from '../base/option-table.ts'
import type { PresenceKey, PresenceMeta, PresenceState } from './types.ts'

type FieldsByKey =
  | Readonly<Record<string, object | null | undefined>>
  | ReadonlyMap<PresenceKey, object | null | undefined>

/**
 * Returns more fields for the keys of a batch, such as `{ ada: { name: 'Ada' } }`. A key that the result lacks gets none.
 * A meta in a field `metas` replaces the one with the same `phx_ref`.
 *
 * `signal` aborts after `fetchTimeoutMs`, and when the presence closes.
 */
export type PresenceFetch = (
  topic: string,
  presences: PresenceState,
  context: { readonly signal: AbortSignal },
) => FieldsByKey | PromiseLike<FieldsByKey>

/** Returns the fields of a meta that browsers may see. It must not be async. If it throws, they see only the refs. */
export type PresenceShow = (meta: PresenceMeta, key: string, topic: string) => object

export interface PresenceOptions {
  /** Hides fields from subscribers, and from the option and the method `fetch`. */
  readonly show?: PresenceShow | undefined
  /** Adds data to the messages of subscribers, such as names from a database. */
  readonly fetch?: PresenceFetch | undefined
  /** Longest wait for `fetch`, ms. Then its `signal` aborts. Later changes of the topic wait as long. */
  readonly fetchTimeoutMs?: number | undefined
  /**
   * Time from the last leave of a key to the event `offline`, ms. The default is longer than the reload of a
   * page. With 0, `offline` comes at once. Give all nodes the same value.
   */
  readonly graceMs?: number | undefined
}

const OPTIONS = {
  fetch: [FUNCTION],
  fetchTimeoutMs: [between(1), 5_000],
  graceMs: [between(0), 5_000],
  show: [FUNCTION],
} as const satisfies OptionTable<PresenceOptions>

export const PRESENCE_DEFAULTS = defaultsOf(OPTIONS)

export type ResolvedPresenceOptions = Resolved<PresenceOptions, typeof OPTIONS>

/** Throws `ROLLCALL_INVALID_OPTION` for a wrong value, and `ROLLCALL_INVALID_ARGUMENT` for an unknown option. */
export const resolvePresenceOptions = (options: PresenceOptions): ResolvedPresenceOptions =>
  readSettings(OPTIONS, options)
