import type { createFetch } from '../../../src/calls/http/index.ts'
import type { LookupOptions, Registry } from '../../../src/index.ts'
import type { VirtualClock } from '../../../src/testing/index.ts'
import type { Fault } from './faults.ts'

export const TIMEOUT_MS = 2_000

/** A status, or why there is none. */
type End = number | 'left' | 'timeout'

/** When a server answers a call, and how. */
export interface Reply {
  readonly ms: number
  readonly status: number
}

interface Errand {
  /** The path of its request. */
  readonly path: string
  readonly key: string | undefined
  /** After this time, the user aborts it. It may be Infinity. */
  readonly leavesMs: number
}

export interface Setup {
  readonly registry: Registry
  readonly clock: VirtualClock
  readonly lookup: Pick<LookupOptions, 'balance' | 'versions'>
  readonly habits: readonly Fault['client'][]
  /** Gives a call to the server at this place. */
  readonly reach: (server: number, path: string) => Reply
}

export type Client = (errand: Errand) => Promise<End>

/** The client of rollcall. */
export function realClient(create: typeof createFetch, { registry, clock, lookup, habits }: Setup): Client {
  const limitMs = habits.includes('has a time limit of its own') ? TIMEOUT_MS : Infinity
  const timeoutMs = limitMs === Infinity ? TIMEOUT_MS : 2 * TIMEOUT_MS
  const fetch = create(registry, { requirement: '^1.0.0', ...lookup, timeoutMs })
  return async ({ path, key, leavesMs }) => {
    const abortMs = Math.min(leavesMs, limitMs)
    const aborter = abortMs === Infinity ? undefined : new AbortController()
    const name = abortMs === leavesMs ? 'AbortError' : 'TimeoutError'
    const timer = aborter && clock.setTimer(() => aborter.abort(new DOMException('', name)), abortMs)
    try {
      return (await fetch(`service://Web${path}`, { key, signal: aborter?.signal })).status
    } catch (error) {
      if (error === aborter?.signal.reason) return name === 'AbortError' ? 'left' : 'timeout'
      if ((error as { readonly code?: string }).code === 'ROLLCALL_CALL_TIMEOUT') return 'timeout'
      throw error
    } finally {
      timer?.cancel()
    }
  }
}

/** A client of a user's own. It uses `acquire`, and reports only errors. */
export function pickingClient({ registry, clock, lookup, reach }: Setup): Client {
  const selector = registry.select('Web', '^1.0.0', lookup)
  return async ({ path, key, leavesMs }) => {
    const pick = selector.acquire(key)
    const { ms, status } = reach(Number(pick.service?.metadata['server']), path)
    const endMs = Math.min(ms, leavesMs, TIMEOUT_MS)
    const end = endMs === ms ? status : endMs === leavesMs ? 'left' : 'timeout'
    await new Promise<void>((resolve) => void clock.setTimer(resolve, endMs))
    if (end === 'timeout' || (end !== 'left' && end >= 500)) pick.report('error')
    pick.release()
    return end
  }
}
