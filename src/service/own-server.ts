import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import { RollcallError, toError } from '../base/errors.ts'

export const PROBE_PATHS = ['/healthz', '/readyz'] as const

/** Whether each of these paths answers 200 now. */
export type Probes = Readonly<Record<(typeof PROBE_PATHS)[number], () => boolean>>

/** Starts an HTTP server. Without `host`, it listens on all interfaces. Rejects with `ROLLCALL_START_FAILED`. */
export async function startServer(
  handler: RequestListener,
  probes: Probes | undefined,
  { host, port }: { readonly host: string | undefined; readonly port: number },
): Promise<Server> {
  const server = createServer((request, response) => {
    // Otherwise a busy caller would keep a closed server alive.
    if (!server.listening) response.setHeader('Connection', 'close')
    const { url = '' } = request
    const path =
      probes && PROBE_PATHS.find((each) => url.startsWith(each) && (url[each.length] ?? '?') === '?')
    if (probes === undefined || path === undefined) handler(request, response)
    else response.writeHead(probes[path]() ? 200 : 503).end()
  })
  try {
    // Otherwise all workers of `node:cluster` or pm2 would get the same free port, even those of different services.
    await once(server.listen({ port, host, exclusive: port === 0 }), 'listening')
    return server
  } catch (cause) {
    const cure = 'Choose another one with the option port or the variable PORT. 0 takes a free port'
    const message = `The server cannot listen at port ${port} (${toError(cause).message}). ${cure}`
    throw new RollcallError('ROLLCALL_START_FAILED', message, { cause })
  }
}
