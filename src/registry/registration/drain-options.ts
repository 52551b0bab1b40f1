import { defaultsOf, FUNCTION, between, type OptionTable } from '../../base/option-table.ts'
import type { Instance } from '../api/types.ts'
import { functionOfPath } from '../api/function-of-path.ts'

/** How an instance, or a whole registry, ends without a lost call. */
export interface DrainOptions {
  /**
   * Time for the drain, ms, which unanswered calls extend to at most 25 s unless you set it.
   *
   * Only a shutdown counts time in which this process is blocked. Without this option, a stop goes on for an HTTP request or a unary gRPC call without a response, to at most 25 s. It counts until
   * the `timeoutMs` of its function has passed, or the longest of its service if its path names none. After its response, the
   * remaining work gets one more second. A stream that has begun, WebSockets and `until` never extend a stop. Default 7,000.
   */
  readonly graceMs?: number | undefined
  /**
   * Time for other nodes to learn of the drain, ms. Then `until` is called. If this process is blocked when the time
   * ends, it is doubled. Settling takes at most half of `graceMs`. Default 1,000.
   */
  readonly settleMs?: number | undefined
  /**
   * A function for work that rollcall cannot see, which the drain calls after settling, and awaits. It should resolve when that
   * work has ended. Called once. Its signal aborts when `graceMs` have passed.
   * Default: waits for the requests of a registered server, or without one for all of `graceMs`.
   */
  readonly until?: ((signal: AbortSignal) => unknown) | undefined
}

/**
 * Docker kills 10 s after its signal. `graceMs` leaves 1.5 s of that for leaving the cluster, and the rest for `after`.
 * A neighbour learns of a change within 25 ms, a busy one within about 100 ms; `settleMs` leaves room for slower nodes.
 */
export const DRAIN_OPTIONS = {
  graceMs: [between(0), 7_000],
  settleMs: [between(0), 1_000],
  until: [FUNCTION],
} as const satisfies OptionTable<DrainOptions>

export const DRAIN_DEFAULTS = defaultsOf(DRAIN_OPTIONS)

/** The limit for extending the default `graceMs`, ms. Kubernetes kills 30 s after its signal. */
export const LONGEST_GRACE_MS = 25_000

/**
 * How long the caller of a request to these services waits. If the path names no declared function, the caller may have chosen one by
 * an option. Then the longest time counts. Any service of the server may be meant.
 */
export function timeoutOfRequest(services: readonly { readonly instance: Instance }[], path: string): number {
  const name = functionOfPath(path)
  const candidates = services.flatMap(({ instance }) => {
    const own = Object.hasOwn(instance.functions, name) ? instance.functions[name] : undefined
    return own ?? [instance, ...Object.values(instance.functions)]
  })
  return candidates.reduce((most, { timeoutMs }) => Math.max(most, timeoutMs), 0)
}
