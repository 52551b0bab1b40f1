import type { Duplex } from 'node:stream'
import * as undici from 'undici'
import type { Dispatcher } from 'undici'

type Handler = Dispatcher.DispatchHandler
type Controller = Dispatcher.DispatchController

/** The handlers of undici up to version 7. The `fetch` of Node 20, 22 and 24 has them too. */
export interface LegacyMethods {
  onConnect?(abort: (reason?: Error) => void): void
  onResponseStarted?(): void
  onHeaders?(status: number, rawHeaders: unknown, resume: () => void, statusText: string): boolean | undefined
  onUpgrade?(status: number, rawHeaders: unknown, socket: Duplex): void
  onData?(chunk: Buffer): boolean | undefined
  onComplete?(rawTrailers: unknown): void
  onError?(error: Error): void
}

/** Returns a handler with the methods of undici 8. undici has such an adapter only for its own dispatchers. */
export const modernHandler = (handler: Handler): Handler =>
  handler.onRequestStart === undefined ? new LegacyHandler(handler) : handler

/** undici 8 has this class, because its own dispatchers no longer accept the old methods. */
const ACCEPTS_LEGACY = !('Dispatcher1Wrapper' in undici)

/**
 * Returns the handler to give to a pool. undici 7 parses all headers for a modern handler. That is wasted if the handler of the
 * caller is an old one, because it parses them itself.
 */
export const poolHandler = (attempt: Handler, caller: Handler): Handler =>
  ACCEPTS_LEGACY && caller instanceof LegacyHandler ? (new UnparsedHandler(attempt) as never) : attempt

class LegacyHandler implements Handler {
  readonly #legacy: LegacyMethods

  constructor(legacy: LegacyMethods) {
    this.#legacy = legacy
  }

  onRequestStart(controller: Controller): void {
    this.#legacy.onConnect?.((reason) => controller.abort(reason as Error))
  }

  onResponseStart(controller: Controller, status: number, _: unknown, statusText = ''): void {
    this.#legacy.onResponseStarted?.()
    const resume = (): void => controller.resume()
    if (this.#legacy.onHeaders?.(status, controller.rawHeaders, resume, statusText) === false)
      controller.pause()
  }

  onRequestUpgrade(controller: Controller, status: number, _: unknown, socket: Duplex): void {
    this.#legacy.onUpgrade?.(status, controller.rawHeaders, socket)
  }

  onResponseData(controller: Controller, chunk: Buffer): void {
    if (this.#legacy.onData?.(chunk) === false) controller.pause()
  }

  onResponseEnd(controller: Controller): void {
    this.#legacy.onComplete?.(controller.rawTrailers ?? [])
  }

  onResponseError(_: Controller, error: Error): void {
    this.#legacy.onError?.(error)
  }
}

const NO_HEADERS = Object.freeze({})

/** Has the old methods, and calls the modern ones. It parses the headers of an error only, because they may ask for a retry. */
class UnparsedHandler implements LegacyMethods, Controller {
  rawHeaders: NonNullable<Controller['rawHeaders']> | null = null
  rawTrailers: NonNullable<Controller['rawTrailers']> | null = null
  reason: Error | null = null
  paused = false
  readonly #modern: Handler
  #abort: ((reason: Error) => void) | undefined
  #resume: (() => void) | undefined

  constructor(modern: Handler) {
    this.#modern = modern
  }

  get aborted(): boolean {
    return this.reason !== null
  }

  abort(reason: Error): void {
    if (this.aborted) return
    this.reason = reason
    this.#abort?.(reason)
  }

  pause(): void {
    this.paused = true
  }

  resume(): void {
    if (!this.paused) return
    this.paused = false
    this.#resume?.()
  }

  onConnect(abort: (reason: Error) => void): void {
    this.#abort = abort
    this.#modern.onRequestStart?.(this, undefined)
  }

  onHeaders(status: number, rawHeaders: Buffer[], resume: () => void, statusText: string): boolean {
    this.#resume = resume
    this.rawHeaders = rawHeaders
    const headers = status < 400 ? NO_HEADERS : undici.util.parseHeaders(rawHeaders)
    this.#modern.onResponseStart?.(this, status, headers, statusText)
    return !this.paused
  }

  onUpgrade(status: number, rawHeaders: Buffer[], socket: Duplex): void {
    this.rawHeaders = rawHeaders
    this.#modern.onRequestUpgrade?.(this, status, NO_HEADERS, socket)
  }

  onData(chunk: Buffer): boolean {
    this.#modern.onResponseData?.(this, chunk)
    return !this.paused
  }

  onComplete(rawTrailers: Buffer[]): void {
    this.rawTrailers = rawTrailers
    this.#modern.onResponseEnd?.(this, NO_HEADERS)
  }

  onError(error: Error): void {
    this.#modern.onResponseError?.(this, error)
  }
}
