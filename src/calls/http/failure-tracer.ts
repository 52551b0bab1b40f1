import { toError } from '../../base/errors.ts'
import { isError } from '../../base/realms.ts'
import type { CallResult, CallTracer } from './tracing.ts'

/**
 * Gives a span to a failure of a `fetch` that the span of no request shows. It may come before the first request, as an invalid
 * header does, or after a response, as a refused redirect or a body that cannot be decoded does.
 */
export class FailureTracer {
  /** The latest request of the call, unless that went to another host. */
  last: CallResult | undefined
  readonly #trace: CallTracer
  readonly #service: string
  readonly #method: string
  readonly #signal: RequestInit['signal']

  constructor(
    trace: CallTracer,
    service: string,
    { method, signal }: { readonly method: unknown; readonly signal: RequestInit['signal'] },
  ) {
    this.#trace = trace
    this.#service = service
    this.#method = typeof method === 'string' ? method.toUpperCase() : 'GET'
    this.#signal = signal
  }

  /** Settles as the call does. */
  async watch(call: () => Promise<Response>): Promise<Response> {
    try {
      return await call()
    } catch (error) {
      this.report(error)
      throw error
    }
  }

  readonly report = (reason: unknown): void => {
    const { instance, status, failure: traced } = this.last ?? {}
    const name = isError(reason) ? reason.name : undefined
    // The option `fetch` may abort with a signal of its own.
    const isAborted = this.#signal?.aborted === true || name === 'AbortError'
    if (traced !== undefined || (isAborted && name !== 'TimeoutError')) return
    const error = toError(reason)
    // `fetch` hides every error behind a `TypeError`.
    const failure = name === 'TypeError' && isError(error.cause) ? error.cause : error
    this.#trace(this.#service, this.#method, (onEnd) => onEnd({ instance, status, failure }))
  }
}
