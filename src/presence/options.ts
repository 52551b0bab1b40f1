import { checkOption, checkOptions, MAX_TIMER_MS } from '../base/validation.ts'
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

export const PRESENCE_DEFAULTS = { fetchTimeoutMs: 5_000, graceMs: 5_000 } as const satisfies PresenceOptions

export interface ResolvedPresenceOptions {
  readonly show: PresenceShow | undefined
  readonly fetch: PresenceFetch | undefined
  readonly fetchTimeoutMs: number
  readonly graceMs: number
}

/** Throws `ROLLCALL_INVALID_OPTION` for a wrong value, and `ROLLCALL_INVALID_ARGUMENT` for an unknown option. */
export function resolvePresenceOptions(options: PresenceOptions): ResolvedPresenceOptions {
  checkOptions(options, ['fetch', 'fetchTimeoutMs', 'graceMs', 'show'])
  const {
    show,
    fetch,
    fetchTimeoutMs = PRESENCE_DEFAULTS.fetchTimeoutMs,
    graceMs = PRESENCE_DEFAULTS.graceMs,
  } = options
  checkOption(fetch === undefined || typeof fetch === 'function', 'fetch', fetch, 'must be a function')
  checkOption(show === undefined || typeof show === 'function', 'show', show, 'must be a function')
  checkDuration('fetchTimeoutMs', fetchTimeoutMs, 1)
  checkDuration('graceMs', graceMs, 0)
  return { show, fetch, fetchTimeoutMs, graceMs }
}

export function checkDuration(option: string, ms: number, least: number): void {
  const isInRange = Number.isFinite(ms) && ms >= least && ms <= MAX_TIMER_MS
  checkOption(isInRange, option, ms, `must be a number from ${least} to ${MAX_TIMER_MS}`)
}
