import type { Duplex } from 'node:stream'
import type { Dispatcher } from 'undici'

type Handler = Dispatcher.DispatchHandler
type Controller = Dispatcher.DispatchController

/** The handlers of undici up to version 7. A library that brings its own copy of it gives them to our dispatcher. */
interface LegacyMethods {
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

type Headers = Readonly<Record<string, string | readonly string[] | undefined>>

/** Names and values in turn, as the old methods take them. Over HTTP/2, undici 8 has an object in their place. */
export function rawHeadersOf(headers: Controller['rawHeaders'] | Headers): Buffer[] {
  if (Array.isArray(headers)) return headers as Buffer[]
  return Object.entries(headers ?? {})
    .flatMap(([name, values = []]) => [values].flat().flatMap((value) => [name, value]))
    .map((text) => Buffer.from(text, 'latin1'))
}

/** Has the modern methods, and calls the old ones. */
class LegacyHandler implements Handler {
  readonly #legacy: LegacyMethods
  /** Undefined after the end. `fetch` keeps its `abort` until a full garbage collection, and that must not keep the call. */
  #controller: Controller | undefined

  constructor(legacy: LegacyMethods) {
    this.#legacy = legacy
  }

  onRequestStart(controller: Controller): void {
    this.#controller = controller
    this.#legacy.onConnect?.((reason) => this.#controller?.abort(reason as Error))
  }

  onResponseStart(controller: Controller, status: number, _: unknown, statusText = ''): void {
    this.#legacy.onResponseStarted?.()
    const resume = (): void => controller.resume()
    if (this.#legacy.onHeaders?.(status, rawHeadersOf(controller.rawHeaders), resume, statusText) === false)
      controller.pause()
  }

  onRequestUpgrade(controller: Controller, status: number, _: unknown, socket: Duplex): void {
    this.#legacy.onUpgrade?.(status, rawHeadersOf(controller.rawHeaders), socket)
  }

  onResponseData(controller: Controller, chunk: Buffer): void {
    if (this.#legacy.onData?.(chunk) === false) controller.pause()
  }

  onResponseEnd(controller: Controller): void {
    this.#controller = undefined
    this.#legacy.onComplete?.(rawHeadersOf(controller.rawTrailers))
  }

  onResponseError(_: Controller, error: Error): void {
    this.#legacy.onError?.(error)
  }
}
