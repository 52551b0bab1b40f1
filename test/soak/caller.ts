import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dispatcher } from '../../src/calls/http/index.ts'
import { serveProxy } from '../../src/calls/proxy/index.ts'
import type { RegistrationHandle, Registry } from '../../src/index.ts'
import { createClient } from '../../src/service/index.ts'

// The two sides of calls, in a process of the soak test.

/** A busy machine must not cause a time-out. */
const FEED = { name: 'Feed', version: '1.0.0', timeoutMs: 60_000 }

/** More than a caller takes without reading. */
const PART = Buffer.alloc(200_000)

/** An instance whose responses never end, except at `/whole`. */
export class Feed {
  /** The responses that no caller has read or left yet. */
  open = 0
  readonly #server: Server = createServer(({ url }, response) => {
    this.open++
    response.on('close', () => this.open--).write(PART)
    if (url === '/whole') response.end()
  })
  #handle: RegistrationHandle | undefined

  async offer(registry: Registry): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    const { port } = this.#server.address() as AddressInfo
    this.#handle = registry.register({ ...FEED, address: `127.0.0.1:${port}` })
  }

  withdraw(): void {
    this.#handle?.unregister()
    this.#handle = undefined
    this.#server.close().closeAllConnections()
  }
}

type Send = (path: string, init?: RequestInit) => Promise<Response>

const context = new AsyncLocalStorage<{ response?: Response }>()

/** Each makes one call, and ends or drops its body. */
const WAYS: Record<string, (send: Send) => Promise<unknown>> = {
  async read(send) {
    const { length } = await (await send('/whole')).bytes()
    if (length !== PART.length) throw new Error(`a body had ${length} bytes, not ${PART.length}`)
  },
  cancelled: async (send) => (await send('/')).body?.cancel(),
  async 'left with break'(send) {
    for await (const _ of (await send('/')).body ?? []) break
  },
  unread: (send) => send('/').then(() => undefined),
  async aborted(send) {
    const controller = new AbortController()
    const reading = (await send('/', { signal: controller.signal })).bytes()
    controller.abort()
    const end = await reading.then(
      () => 'no error',
      (error: unknown) => (error as Error).name,
    )
    if (end !== 'AbortError') throw new Error(`an aborted body ended with ${end}`)
  },
  'cancelled, and in the context of its caller': (send) =>
    context.run({}, async () => {
      const response = await send('/')
      Object.assign(context.getStore() ?? {}, { response })
      await response.body?.cancel()
    }),
}

/** Returns a function that calls the feed in each way, through each kind of client, and returns the number of calls. */
export async function openCaller(registry: Registry): Promise<(times: number) => Promise<number>> {
  const [client, services] = [createClient(registry, FEED), dispatcher(registry)]
  const proxy = await serveProxy(registry, { host: '127.0.0.1', port: 0, routes: [{ service: FEED.name }] })
  const senders: Send[] = [
    client,
    (path, init) => fetch(`http://feed.rollcall${path}`, { ...init, dispatcher: services as never }),
    // An idle connection to the proxy would look like a leak.
    (path, init) => fetch(new URL(path, proxy.url), { ...init, headers: { connection: 'close' } }),
  ]
  const calls = senders.flatMap((send) => Object.values(WAYS).map((way) => () => way(send)))
  return async (times) => {
    await registry.waitFor(FEED.name, FEED.version, { timeoutMs: FEED.timeoutMs })
    for (let time = 0; time < times; time++) for (const call of calls) await call()
    return times * calls.length
  }
}
