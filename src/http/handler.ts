import type { IncomingMessage, ServerResponse } from 'node:http'
import { RollcallError } from '../base/errors.ts'
import type { Registry } from '../registry/registry.ts'
import { checkRegistry } from '../base/checks.ts'
import { HttpApi } from './http-api.ts'
import type { Next } from './http-api.ts'
import { resolveHttpOptions } from './options.ts'
import type { HttpOptions, ResolvedHttpOptions } from './options.ts'

/**
 * A request listener for `node:http`. It also works as an Express or Connect middleware, mounted at any path: requests for
 * unknown paths go to `next`.
 */
export interface HttpHandler extends Disposable {
  (request: IncomingMessage, response: ServerResponse, next?: Next): void
  /** Ends all event streams and all registrations made over HTTP. Idempotent. Also happens when the registry closes. */
  close(): void
}

/**
 * Creates the HTTP API of a registry as a request listener. Its event streams end when `registry.stopping` aborts.
 *
 * A read needs a token, unless you set `allowAnyone`. That holds on loopback too, because a proxy in front of your server makes
 * every client look local. `/healthz` and `/readyz` never need a token.
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`, and `ROLLCALL_CLOSED` when the registry is closed.
 *
 * @example
 * http.createServer(httpHandler(registry, { readToken })).listen(8080)
 */
export function httpHandler(registry: Registry, options: HttpOptions = {}): HttpHandler {
  const api = createApi(registry, resolveHttpOptions(options))
  const handle = (request: IncomingMessage, response: ServerResponse, next?: Next): void =>
    api.handle(request, response, next)
  // A shutdown waits for the responses of the program's server, and a stream would never end.
  const endStreams = (): void => api.endStreams()
  if (registry.stopping.aborted) endStreams()
  registry.stopping.addEventListener('abort', endStreams)
  const close = (): void => {
    registry.stopping.removeEventListener('abort', endStreams)
    api.close()
  }
  return Object.assign(handle, { close, [Symbol.dispose]: close })
}

/** Throws as `httpHandler`. */
export function createApi(registry: Registry, options: ResolvedHttpOptions): HttpApi {
  checkRegistry(registry)
  if (registry.closed) throw new RollcallError('ROLLCALL_CLOSED')
  return new HttpApi(registry, options)
}
