import type { Server } from 'node:net'
import { readAll, rule, between, refuseArgument, type OptionTable } from '../../base/option-table.ts'
import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { sleep } from '../../base/time/waits.ts'
import { MIN_FAILURES } from '../balance/failure-window.ts'
import { ServedRequests, type RequestCounts } from './served-requests.ts'

/**
 * Options of `registration.whenReady`.
 *
 * The observation counts the requests of the 30 s before the last one, or of `observeMs` if that is longer. It counts at
 * least 200, however old they are. So after an outage, an instance with few calls can wait for minutes. Requests of
 * `httpProbe`, of Kubernetes and of usual load balancers do not count. Nor do those that get 421, because their key belongs elsewhere.
 *
 * It also waits while one calling IP address has five failures and over twice `maxErrorRate`, unless that caller has been
 * silent for 150 s. Callers that share an address can hide each other's failures.
 *
 * Open requests are no failures. If they could change the result, it waits for the `timeoutMs` of the service, but at most
 * 40 s. If callers wait longer than that, raise `observeMs`.
 */
export interface WhenReadyOptions {
  /** How long the instance must serve real requests after its announcement, ms. 0 switches the observation off. */
  readonly observeMs?: number | undefined
  /**
   * The share of the latest requests that may get a 5xx or no response during `observeMs`, from 0 to 1. One failed
   * request is always allowed. Default 0.05.
   */
  readonly maxErrorRate?: number | undefined
  /**
   * The paths whose requests do not count during `observeMs`. Default: the usual ones, such as `/healthz` or `/readyz`.
   *
   * A list replaces the usual paths. If a route of your own answers 503 until `whenReady` resolves, and is missing from the
   * list, its requests can stall the instance for ever. You can also list the path of a long poll, whose users often leave
   * before a response.
   */
  readonly probePaths?: readonly string[] | undefined
}

const arePaths = (paths: unknown): boolean =>
  Array.isArray(paths) && paths.every((path) => typeof path === 'string' && path.startsWith('/'))

export const WHEN_READY_OPTIONS = {
  observeMs: [between(0), 0],
  maxErrorRate: [between(0, 1), 0.05],
  probePaths: [rule('must be a list of paths that begin with /', arePaths)],
} as const satisfies OptionTable<WhenReadyOptions>

const POLL_MS = 100
/** Requests count for at least so long. Otherwise a bad release would pass in its first good moment. */
const MIN_SPAN_MS = 30_000
const LOG_MS = 10_000
/** An open request may hang, or be a long poll. Its caller shows which, by giving up after the `timeoutMs` of the service. */
const OPEN_REQUESTS = { spareMs: 1_000, atMostMs: 40_000 }
const UNTESTED =
  'That is normal at a first deployment. Otherwise raise observeMs. On a port that several processes share, callers keep their connections to the old ones'
const PINNED =
  'Other instances hold keys, and get all requests for them. Give those holds the option movable, so that a new instance gets a sample'

interface Observed {
  readonly clock: Clock
  readonly server: Server | undefined
  readonly timeoutMs: number
  readonly ended: AbortSignal
  readonly isDraining: () => boolean
  /** Resolves as `whenReady` does without options. */
  readonly untilServing: () => Promise<boolean>
  /** Limits the held keys that move to the instance. Returns a function that ends this. */
  readonly takeSample: () => () => void
  readonly areKeysPinned: () => boolean
  readonly log: (level: 'info' | 'warn', text: string, code?: RollcallErrorCode) => void
}

/** See `RegistrationHandle.whenReady`. */
export async function untilProven(observed: Observed, options: WhenReadyOptions): Promise<boolean> {
  const { server, untilServing } = observed
  const { observeMs, maxErrorRate } = readObservation(options)
  if (observeMs === 0 || observed.ended.aborted) return untilServing()
  // An HTTP/2 server that handles streams itself would change its behaviour if it got a listener for requests.
  if (server === undefined || server.listenerCount('request') === 0) {
    const message =
      'the option observeMs needs an HTTP server with a request handler: pass it to register as the option server'
    throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', message)
  }
  const requests = new ServedRequests(
    server,
    options.probePaths,
    observed.clock,
    Math.max(observeMs, MIN_SPAN_MS),
  )
  const endSample = observed.takeSample()
  try {
    if (await untilServing()) await observe(observed, requests, observeMs, maxErrorRate)
    // A probe may have failed meanwhile.
    return await untilServing()
  } finally {
    requests.stop()
    endSample()
  }
}

async function observe(
  { clock, timeoutMs, ended, isDraining, areKeysPinned, log }: Observed,
  served: ServedRequests,
  observeMs: number,
  maxErrorRate: number,
): Promise<void> {
  const isTooMany = (failures: number, requests: number): boolean =>
    failures > 1 && failures / requests > maxErrorRate
  log('info', `observes its requests for ${observeMs} ms`)
  await sleep(clock, observeMs, ended).catch(() => undefined)
  const openUntil = clock.now() + Math.min(timeoutMs + OPEN_REQUESTS.spareMs, OPEN_REQUESTS.atMostMs)
  let logAt = clock.now()
  while (!ended.aborted && !isDraining()) {
    const counts = served.count()
    const { requests, failures, open } = counts
    // The only caller of a broken route soon avoids the instance, and the requests of the others would hide its failures.
    const hurt = served
      .countByCaller()
      .find((each) => each.failures >= MIN_FAILURES && each.failures / each.requests > 2 * maxErrorRate)
    const isFailing = hurt !== undefined || isTooMany(failures, requests)
    const mayHang = open > 0 && (requests === 0 || isTooMany(failures + open, requests + open))
    if (!isFailing && !(mayHang && clock.now() < openUntil)) {
      if (requests + open > 0) log('info', `has passed: ${describe(counts)}`)
      else
        log(
          'warn',
          `has passed: it had no request, so it is untested. ${areKeysPinned() ? PINNED : UNTESTED}`,
        )
      return
    }
    if (clock.now() >= logAt) {
      log(
        isFailing ? 'warn' : 'info',
        `holds up the rollout${hurt ? ` for the caller ${hurt.caller}` : ''}: ${describe(hurt ?? counts)}. maxErrorRate is ${maxErrorRate}`,
        'ROLLCALL_CALL_FAILED',
      )
      logAt = clock.now() + LOG_MS
    }
    await sleep(clock, POLL_MS, ended).catch(() => undefined)
  }
}

function describe({ requests, failures, open, lastFailedPath }: RequestCounts): string {
  const where =
    lastFailedPath === undefined ? '' : ` (the last at ${JSON.stringify(lastFailedPath.slice(0, 100))})`
  return `${failures} of its last ${requests} requests failed${where}, and ${open} wait for a response`
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
function readObservation(options: WhenReadyOptions): { observeMs: number; maxErrorRate: number } {
  const values = readAll(WHEN_READY_OPTIONS, options)
  if (options.observeMs === undefined && (options.maxErrorRate ?? options.probePaths) !== undefined)
    throw refuseArgument('observeMs', undefined, 'must be given together with maxErrorRate or probePaths')
  return values
}
