import { connect, isIP } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { clearTimeout, setTimeout } from '../../../base/timers.ts'
import type { Liveness } from '../../../tracker/ports.ts'
import { resolveHost, type Endpoint } from '../addresses.ts'

/** Result of a plain TCP connection. `refused`: nothing listens at the port. */
export type PortState = 'open' | 'refused' | 'unknown'

/**
 * How long a new connection must stay open to count. A dying listener may accept a connection and reset it; this
 * takes less than 1 ms (measured).
 */
const SETTLE_MS = 25
/**
 * Pause before the second repeat after a connection was dropped; doubles each time. After a kill the kernel needs a few ms
 * to tens of ms to close the sockets of the process. It stops listening before it drops the connections that wait, so the
 * first repeat comes at once.
 */
const FIRST_PAUSE_MS = 5
/** After this pause half a second has passed. A listener that still drops connections is alive. */
const LAST_PAUSE_MS = 320

function connectOnce(endpoint: Endpoint, signal: AbortSignal): Promise<PortState | 'dropped'> {
  return new Promise((resolve) => {
    const socket = connect({ host: endpoint.host, port: endpoint.port })
    let timer: NodeJS.Timeout | undefined
    const finish = (state: PortState | 'dropped'): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', onAbort)
      socket.destroy()
      resolve(state)
    }
    const onAbort = (): void => finish('unknown')
    signal.addEventListener('abort', onAbort)
    if (signal.aborted) onAbort()
    socket.on('connect', () => {
      timer = setTimeout(() => finish('open'), SETTLE_MS)
      socket.resume()
    })
    socket.on('end', () => finish('dropped'))
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (timer !== undefined || error.code === 'ECONNRESET') finish('dropped')
      else finish(error.code === 'ECONNREFUSED' ? 'refused' : 'unknown')
    })
  })
}

/** What a check may do. Another node may have invented the endpoint. */
export interface CheckLimits {
  /** Whether this node may connect to a name that leads to these IP addresses. */
  readonly mayDialName: (host: string, found: readonly string[]) => boolean
  /** Whether this node may connect to an endpoint once more. */
  readonly mayRepeat: (endpoint: Endpoint) => boolean
}

/**
 * Checks whether anything listens at an endpoint, at every address of its host.
 *
 * Only ECONNREFUSED proves that nothing listens, because the kernel of a live host sends it. Time-outs and resets
 * prove nothing. A connection that is dropped at once is tried again: a process that is being killed may drop waiting
 * connections before it closes its listener.
 */
export async function checkPort(
  endpoint: Endpoint,
  signal: AbortSignal,
  limits: CheckLimits,
): Promise<PortState> {
  let hosts: readonly string[]
  try {
    hosts = await resolveHost(endpoint.host)
  } catch {
    return 'unknown'
  }
  if (isIP(endpoint.host) === 0 && !limits.mayDialName(endpoint.host, hosts)) return 'unknown'
  const mayRepeat = (): boolean => limits.mayRepeat(endpoint)
  const states = await Promise.all(
    hosts.map((host) =>
      checkAddress({ host, port: endpoint.port }, signal, mayRepeat).catch((): PortState => 'unknown'),
    ),
  )
  if (states.includes('open')) return 'open'
  return states.every((state) => state === 'refused') ? 'refused' : 'unknown'
}

async function checkAddress(
  endpoint: Endpoint,
  signal: AbortSignal,
  mayRepeat: () => boolean,
): Promise<PortState> {
  for (
    let pauseMs = 0;
    pauseMs <= LAST_PAUSE_MS && !signal.aborted;
    pauseMs = 2 * pauseMs || FIRST_PAUSE_MS
  ) {
    const state = await connectOnce(endpoint, signal)
    if (state !== 'dropped') return state
    // Even a pause of 0 ms would take 1 ms.
    if (pauseMs > 0) await pause(pauseMs, undefined, { signal }).catch(() => undefined)
    if (!mayRepeat()) break
  }
  return 'unknown'
}

/** Resolves with true as soon as one endpoint accepts a connection. */
export async function isAnyPortOpen(
  endpoints: readonly Endpoint[],
  signal: AbortSignal,
  limits: CheckLimits,
): Promise<boolean> {
  return new Promise((resolve) => {
    const checks = endpoints.map(async (endpoint) => {
      if ((await checkPort(endpoint, signal, limits)) === 'open') resolve(true)
    })
    void Promise.allSettled(checks).then(() => resolve(false))
  })
}

export interface ProcessCheck extends CheckLimits {
  /** Endpoints whose refusal proves something about the peer. Empty: the result is `unknown`. */
  readonly endpoints: readonly Endpoint[]
  readonly signal: AbortSignal
  /** Dials the open endpoints and expects the node id of the peer. */
  readonly dial: (endpoints: readonly Endpoint[]) => Promise<'connected' | 'other-identity' | 'failed'>
}

/**
 * Checks whether the process of a peer lives.
 *
 * It is dead if, at each of its endpoints, nothing listens or another node answers.
 */
export async function checkProcess(check: ProcessCheck): Promise<Liveness> {
  const { endpoints, signal, dial } = check
  if (endpoints.length === 0) return 'unknown'
  const states = await Promise.all(endpoints.map((endpoint) => checkPort(endpoint, signal, check)))
  const open = endpoints.filter((_, index) => states[index] === 'open')
  const outcome = open.length === 0 ? 'refused' : open.every(check.mayRepeat) ? await dial(open) : 'failed'
  if (outcome === 'connected') return 'alive'
  if (outcome === 'failed' || states.includes('unknown')) return 'unknown'
  return outcome === 'refused' ? 'refused' : 'replaced'
}
