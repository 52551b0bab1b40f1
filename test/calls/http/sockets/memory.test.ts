// However a body ends, neither it nor its connection stays.
import { AsyncLocalStorage } from 'node:async_hooks'
import { randomBytes } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { getEventListeners } from 'node:events'
import type { ServerResponse } from 'node:http'
import { gzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import {
  CALL_CHANNELS,
  createFetch,
  dispatcher,
  type ServiceFetch,
} from '../../../../src/calls/http/index.ts'
import { serveProxy } from '../../../../src/calls/proxy/index.ts'
import type { Registry } from '../../../../src/index.ts'
import { createClient } from '../../../../src/service/index.ts'
import { collectAll, collectUntil } from '../../../tracker/monitors/garbage.ts'
import { addServer, localRegistry, redirects, type TestServer } from '../servers.ts'

type Send = (path: string, init: RequestInit) => Promise<Response>

const LONG = randomBytes(400_000)
const COMPRESSED = gzipSync(LONG)

const at =
  (client: ServiceFetch, more: RequestInit = {}): Send =>
  (path, init) =>
    client(`service://Web${path}`, { ...init, ...more })

const CLIENTS: Record<string, (registry: Registry, server: TestServer) => Send | Promise<Send>> = {
  createClient: (registry) => createClient(registry, { name: 'Web', version: '1.0.0' }),
  createFetch: (registry) => at(createFetch(registry)),
  'a rare option': (registry) =>
    at(createFetch(registry), { referrerPolicy: 'origin', referrer: 'http://web.rollcall' }),
  'the option fetch': (registry) => at(createFetch(registry, { fetch })),
  async 'a redirect to another host'(_, { handle }) {
    const registry = await localRegistry()
    await addServer(registry, redirects)
    const send = at(createFetch(registry))
    return (path, init) => send(`/?to=http://${handle.instance.address}${path}`, init)
  },
  dispatcher(registry) {
    const services = dispatcher(registry)
    return (path, init) => fetch(`http://web.rollcall${path}`, { ...init, dispatcher: services as never })
  },
  async 'the proxy'(registry) {
    const { url } = await serveProxy(registry, { port: 0, routes: [{ service: 'Web' }] })
    return (path, init) => fetch(new URL(path, url), init)
  },
}

/** The instance sends the start of each body, and then waits. */
async function setUp(client: string) {
  const registry = await localRegistry()
  const open: ServerResponse[] = []
  const server = await addServer(registry, ({ url }, response) => {
    open.push(response)
    if (url === '/compressed') response.setHeader('content-encoding', 'gzip').write(COMPRESSED)
    else response.write(url === '/short' ? 'start' : LONG)
  })
  return { send: await CLIENTS[client](registry, server), open }
}

type End = (response: Response, controller: AbortController, atInstance: ServerResponse) => unknown

const storage = new AsyncLocalStorage<{ response?: Response }>()
const fails = async (reading: Promise<unknown>) =>
  expect(
    await reading.then(
      () => false,
      () => true,
    ),
  ).toBe(true)

const ENDS: Record<string, End> = {
  cancelled: ({ body }) => body!.cancel(),
  'cancelled with a reason that refers to it': ({ body }) => body!.cancel({ body }),
  async 'left with break'({ body }) {
    for await (const _ of body!) break
  },
  aborted: (response, controller) => (controller.abort({ response }), fails(response.bytes())),
  'cut off': (response, _, atInstance) => (atInstance.destroy(), fails(response.bytes())),
  read: (response, _, atInstance) => (storage.exit(() => atInstance.end()), response.bytes()),
  unread: () => undefined,
  'cut off, and unread': (_, __, atInstance) => atInstance.destroy(),
  'read in part': ({ body }) => body!.getReader().read(),
}

/** Ends a short, a long and a compressed body in each of these ways. Returns what stays of them. */
async function leftOver(client: string, ends: readonly string[], isInContext: boolean): Promise<string[]> {
  const { send, open } = await setUp(client)
  const left = new Set<string>()
  const collected = new FinalizationRegistry<string>((body) => left.delete(body))
  // The client must not be collected, and collected finalizers would not run.
  onTestFinished(() => void collected.unregister(send))
  async function call(path: string, end: string) {
    const controller = new AbortController()
    const response = await send(path, { signal: controller.signal })
    const atInstance = open.at(-1)!
    if (isInContext) storage.getStore()!.response = response
    left.add(`${path}, ${end}: the body`).add(`${path}, ${end}: the request`)
    collected.register(response.body!, `${path}, ${end}: the body`)
    forgetAtClose(atInstance, left, `${path}, ${end}: the request`)
    await ENDS[end](response, controller, atInstance)
  }
  for (const end of ends)
    for (const path of ['/short', '/long', '/compressed']) await storage.run({}, call, path, end)
  await collectUntil(() => left.size === 0)
  return [...left]
}

function forgetAtClose(response: ServerResponse, left: Set<string>, name: string): void {
  response.on('close', () => left.delete(name))
}

const ALL = Object.keys(ENDS)
const EARLY = ALL.slice(0, ALL.indexOf('read'))
/** The `fetch` of Node does not cancel a body that has a reader. */
const OF_NODE = ALL.filter((end) => end !== 'read in part')

test.each([
  ['createClient', ALL],
  ['createFetch', ALL],
  ['a rare option', ALL],
  ['a redirect to another host', ALL],
  ['the option fetch', OF_NODE],
  ['dispatcher', OF_NODE],
  ['the proxy', OF_NODE],
])('nothing stays of a body that came through %s', async (client, ends) => {
  expect(await leftOver(client, ends, false)).toEqual([])
})

// A real `fetch` keeps the context of its caller for as long as its connection is open.
test.each([
  ['createClient', ALL],
  ['createFetch', ALL],
  ['a rare option', EARLY],
  ['a redirect to another host', EARLY],
  ['the option fetch', EARLY],
  ['dispatcher', EARLY],
  ['the proxy', EARLY],
])('nothing stays of a body that came through %s, and that the context refers to', async (client, ends) => {
  expect(await leftOver(client, ends, true)).toEqual([])
})

test('a signal that lives on keeps nothing of its first call', async () => {
  const { send } = await setUp('createFetch')
  const { signal } = new AbortController()
  const reason = await send('/short', { signal }).then(async ({ body }) => {
    const given = {}
    await body!.cancel(given)
    return new WeakRef(given)
  })
  await collectAll()
  expect([reason.deref(), signal.aborted]).toEqual([undefined, false])
})

test.each(['createFetch', 'a rare option', 'a redirect to another host'])(
  'a body of %s that is kept outlasts a collection, and fails at once with its connection',
  async (client) => {
    const { send, open } = await setUp(client)
    const reader = (await send('/short', {})).body!.getReader()
    await collectAll()
    expect(Buffer.from((await reader.read()).value).toString()).toBe('start')
    open[0].destroy()
    await expect(reader.closed).rejects.toMatchObject({ message: 'terminated' })
  },
)

test('a call whose body is kept ends in the context of its caller, also after a collection', async () => {
  const { send, open } = await setUp('createFetch')
  const stores: unknown[] = []
  const onEnd = () => stores.push(storage.getStore())
  subscribe(CALL_CHANNELS.end, onEnd)
  onTestFinished(() => void unsubscribe(CALL_CHANNELS.end, onEnd))
  const store = {}
  const response = await storage.run(store, send, '/short', {})
  await collectAll()
  open[0].end()
  await response.text()
  expect(stores).toEqual([store])
})

test('a signal still aborts a call after another call with it has ended', async () => {
  const { send } = await setUp('createFetch')
  const controller = new AbortController()
  const first = await send('/short', { signal: controller.signal })
  const second = await send('/short', { signal: controller.signal })
  await first.body!.cancel()
  const { closed } = second.body!.getReader()
  controller.abort('enough')
  await expect(closed).rejects.toBe('enough')
  expect(getEventListeners(controller.signal, 'abort')).toEqual([])
})
