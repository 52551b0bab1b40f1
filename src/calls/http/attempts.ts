import { keyOfAllVersions, shareClass } from '../../base/copies.ts'
import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import { hidePasswords } from '../../base/passwords.ts'
import type { Instance } from '../../registry/api/types.ts'

/**
 * How an attempt ended:
 * - `answered`: a response came, with any status
 * - `unreachable`: there was no connection, so the request was not sent
 * - `reset`: the connection broke, or the response was invalid
 * - `timeout`: no response came in time
 * - `aborted`: the caller gave up, or its request was invalid
 */
export type AttemptEnd = 'answered' | 'unreachable' | 'reset' | 'timeout' | 'aborted'

/** One request to one instance. */
export interface Attempt {
  readonly instance: Instance
  /** The incarnation of the instance's node. */
  readonly incarnation: number
  /** The revision of the service when the instance was chosen. */
  readonly revision: number
  /** Duration, ms. */
  readonly ms: number
  readonly why: AttemptEnd
  /** Undefined if no response began. */
  readonly status: number | undefined
  readonly error: Error | undefined
}

/** Names of the channels of `node:diagnostics_channel`. Each publishes a `CallEvent`. */
export const CALL_CHANNELS = {
  /** A call begins. */
  start: 'rollcall:call:start',
  /** An attempt has ended. It is the last item of `attempts`. */
  attempt: 'rollcall:call:attempt',
  /** The call has ended. */
  end: 'rollcall:call:end',
} as const

/**
 * One call. All events about it publish the same object.
 *
 * All of a call runs in the `AsyncLocalStorage` context of its caller, so each attempt has the right parent span. Timers and
 * connections keep only the context in which the package was loaded, so import it outside a request. A call also ends in
 * that context if its unread body was garbage collected.
 */
export interface CallEvent {
  readonly service: string
  readonly method: string
  readonly path: string
  /** The headers of the request, in the form in which undici got them. A `traceparent` is among them. */
  readonly headers: unknown
  /** The attempts that have ended. */
  readonly attempts: readonly Attempt[]
  /** Set at the end, if the call failed or was aborted. */
  readonly error: Error | undefined
}

/** A call failed. Its code begins with `ROLLCALL_CALL`, and `cause` is the error of the last attempt. */
export class CallError extends RollcallError {
  static {
    shareClass(this, keyOfAllVersions('CallError'))
  }

  /** The name of the service. */
  readonly service: string
  /** Empty if no instance was found, or if `createClient` has refused a redirect. The password of an address is `***`. */
  readonly attempts: readonly Attempt[]

  /** @internal */
  constructor(code: RollcallErrorCode, service: string, problem: string, attempts: readonly Attempt[]) {
    const cause = attempts.at(-1)?.error
    const shown = attempts.map(withoutPassword)
    const details = shown.map((attempt) => `. ${describe(attempt)}`).join('')
    super(code, `The call to ${JSON.stringify(service)} ${problem}${details}`, cause && { cause })
    this.service = service
    this.attempts = shown
  }
}

/** @param where - a place that knows nothing of the deadline */
export const lateError = (service: string, where: string): CallError =>
  new CallError('ROLLCALL_CALL_TIMEOUT', service, `reached its deadline ${where}`, [])

/** Programs log an error with all its fields. */
function withoutPassword(attempt: Attempt): Attempt {
  const { instance } = attempt
  const address = instance.address && hidePasswords(instance.address)
  return address === instance.address
    ? attempt
    : { ...attempt, instance: Object.freeze({ ...instance, address }) }
}

function describe({ instance: { address, node, nodeName }, ms, why, status, error }: Attempt): string {
  const detail = error?.message ?? status
  const what = `${why} after ${ms.toFixed(0)} ms${detail === undefined ? '' : ` (${detail})`}`
  return `${address ?? 'no address'} on ${nodeName || node}: ${what}`
}
