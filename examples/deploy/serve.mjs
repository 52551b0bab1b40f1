import { once } from 'node:events'
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { createRegistry, optionsFromEnv } from 'rollcall'
import { openConsole } from 'rollcall/console'

export const registry = await createRegistry({ name: hostname(), logger: console, ...optionsFromEnv() })
await openConsole(registry)

/** Offers a service at port 8080, until a signal stops the process. `health` has its probes, if any. */
export async function serve(service, handle, health) {
  let isReady = false
  const server = createServer((request, response) => {
    if (request.url === '/healthz') response.writeHead(registry.closed ? 503 : 200).end()
    else if (request.url === '/readyz') response.writeHead(isReady ? 200 : 503).end()
    else handle(request, response)
  })
  await once(server.listen(8080), 'listening')
  const registration = registry.register(service, { server, health })
  void registry.shutdown({ signals: ['SIGTERM', 'SIGINT'], graceMs: 20_000 })
  // An old container is stopped when this one is ready. So it must first serve real calls. OBSERVE_MS=0 skips that.
  isReady = await registration.whenReady({ observeMs: Number(process.env.OBSERVE_MS ?? 5_000) })
}
