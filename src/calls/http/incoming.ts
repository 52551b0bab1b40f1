import type { Dispatcher } from 'undici'
import { RollcallError } from '../../base/errors.ts'
import type { Headers } from './attempt-handler.ts'
import type { CallHandler } from './exchange.ts'
import { onAbort } from './signals.ts'

type Controller = Dispatcher.DispatchController

export interface Head {
  readonly status: number
  readonly statusText: string
  readonly headers: Headers
}

/** With so much unread, the connection pauses. A shorter body arrives, and frees its connection, even if nobody reads it. */
export const MAX_UNREAD_BYTES = 65_536

/** Receives one response, and keeps its body until that is read. It fails with the errors of `fetch`, or with those of rollcall. */
export class Incoming implements CallHandler {
  /** Is told at once if the body fails. */
  onFailure: ((reason: unknown) => void) | undefined
  readonly #head = Promise.withResolvers<Head>()
  readonly #signal: AbortSignal | null | undefined
  #controller: Controller | undefined
  #stopListening: (() => void) | undefined
  #hasHead = false
  #chunks: Buffer[] = []
  #bytes = 0
  #isComplete = false
  #isDiscarded = false
  #failure: { readonly reason: unknown } | undefined
  #wake: (() => void) | undefined

  constructor(signal: AbortSignal | null | undefined) {
    this.#signal = signal
  }

  get head(): Promise<Head> {
    return this.#head.promise
  }

  get hasHead(): boolean {
    return this.#hasHead
  }

  get isReading(): boolean {
    return this.#wake !== undefined
  }

  /** Whether all of the body has arrived. */
  get isComplete(): boolean {
    return this.#isComplete
  }

  get isRead(): boolean {
    return this.#isComplete && this.#bytes === 0
  }

  /** All bytes that have arrived since the last call, in a buffer of their own. Undefined at the end. */
  async read(): Promise<Uint8Array<ArrayBuffer> | undefined> {
    if (this.#bytes === 0 && !this.#isComplete && this.#failure === undefined)
      await new Promise<void>((resolve) => (this.#wake = resolve))
    this.#signal?.throwIfAborted()
    if (this.#failure !== undefined) throw this.#failure.reason
    if (this.#bytes === 0) return undefined
    const bytes = new Uint8Array(Buffer.allocUnsafeSlow(this.#bytes).buffer)
    this.#chunks.reduce((at, chunk) => at + chunk.copy(bytes, at), 0)
    this.#chunks = []
    this.#bytes = 0
    if (!this.#isComplete) this.#controller?.resume()
    return bytes
  }

  /** Nobody will read the body. A short one may still arrive, so that its connection can be used again. */
  discard(): void {
    this.#isDiscarded = true
    if (this.#bytes > MAX_UNREAD_BYTES) this.cancel()
  }

  readonly cancel = (reason: unknown = new DOMException('The body is not needed', 'AbortError')): void => {
    this.#failure ??= { reason }
    this.#controller?.abort(reason as Error)
  }

  onRequestStart(controller: Controller): void {
    this.#controller = controller
    if (this.#signal) this.#stopListening = onAbort(this.#signal, this.cancel)
  }

  onResponseStart(_: Controller, status: number, headers: Headers, statusText = ''): void {
    if (status < 200) return
    this.#hasHead = true
    this.#head.resolve({ status, statusText, headers })
  }

  onResponseData(controller: Controller, chunk: Buffer): void {
    if (chunk.length === 0) return
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
    if (this.#isDiscarded) this.discard()
    else if (this.#bytes > MAX_UNREAD_BYTES) controller.pause()
    this.#wakeReader()
  }

  onResponseEnd(): void {
    this.#isComplete = true
    this.#stopListening?.()
    this.#wakeReader()
  }

  onResponseError(_: Controller, cause: Error): void {
    const isOurs =
      cause instanceof RollcallError && (!this.#hasHead || cause.code === 'ROLLCALL_CALL_TIMEOUT')
    const { reason } = (this.#failure ??= {
      reason: isOurs ? cause : new TypeError(this.#hasHead ? 'terminated' : 'fetch failed', { cause }),
    })
    this.#stopListening?.()
    if (!this.#hasHead) this.#head.reject(reason)
    this.onFailure?.(reason)
    this.#wakeReader()
  }

  #wakeReader(): void {
    this.#wake?.()
    this.#wake = undefined
  }
}
