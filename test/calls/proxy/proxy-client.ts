import { Pool, type Dispatcher } from 'undici'
import type { Registry } from '../../../src/index.ts'
import { serveProxy } from '../../../src/calls/proxy/index.ts'

/** Starts a proxy for the service `web`, and returns a plain client of it. The client makes no retries. */
export async function clientOfProxy(registry: Registry): Promise<Dispatcher> {
  return new Pool((await serveProxy(registry, { port: 0, routes: [{ service: 'web' }] })).url)
}
