import { expect, test } from 'vitest'
import { resultOf } from './program.ts'

const IMPORTS = `
  import { AsyncLocalStorage } from 'node:async_hooks'
  import { subscribe } from 'node:diagnostics_channel'
  import { once } from 'node:events'
  import { createServer } from 'node:http'
  import { setTimeout as sleep } from 'node:timers/promises'
  import { createRegistry, Monitor } from 'rollcall'
  import { createFetch, dispatcher } from 'rollcall/fetch'
  import { createPresence } from 'rollcall/presence'
  import { request } from 'undici'
  const store = new AsyncLocalStorage()`

test.each(['{}', '{ connections: 1 }'])(
  'each attempt has the span of its caller as its parent, with the pool %s',
  async (pool) => {
    const result = await resultOf(`${IMPORTS}
    import { context, trace } from '@opentelemetry/api'
    import { UndiciInstrumentation } from '@opentelemetry/instrumentation-undici'
    import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
    import { TracerProvider } from '@opentelemetry/sdk-trace'
    const seen = {}
    const note = (what, path, span) => (seen[path.slice(1)] ??= []).push(what + ' in ' + span?.name)
    const onStart = ({ attributes }, parent) => attributes['url.path'] && note('request', attributes['url.path'], trace.getSpan(parent))
    const provider = new TracerProvider({ spanProcessors: [{ onStart, onEnd() {} }] })
    trace.setGlobalTracerProvider(provider)
    context.setGlobalContextManager(new AsyncLocalStorageContextManager())
    new UndiciInstrumentation().setTracerProvider(provider)
    for (const event of ['attempt', 'end']) subscribe('rollcall:call:' + event, ({ path }) => note(event, path, trace.getActiveSpan()))

    const failed = new Set()
    const server = createServer(({ url, socket }, response) => {
      if (failed.has(url)) return response.end()
      failed.add(url)
      if (url.includes('busy')) response.writeHead(503).end()
      if (url.includes('broken')) socket.end('nonsense')
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const registry = await createRegistry()
    registry.register({ name: 'Web', version: '1.0.0', timeoutMs: 2000, retry: { limit: 1, afterMs: 1 } }, { server })
    const [call, services] = [createFetch(registry, { pool: ${pool} }), dispatcher(registry, { pool: ${pool} })]
    const traced = (name, send) => trace.getTracer('test').startActiveSpan(name, () => send(name))
    const both = (name) => [
      traced(name + '-fetch', async (path) => (await call('service://Web/' + path)).text()),
      traced(name + '-request', async (path) => (await request('http://web.rollcall/' + path, { dispatcher: services })).body.text()),
    ]
    await Promise.all(['busy1', 'busy2', 'broken'].flatMap(both))
    await Promise.all(both('silent'))
    console.log(JSON.stringify(seen))`)
    const names = ['busy1', 'busy2', 'broken', 'silent'].flatMap((name) => [
      `${name}-fetch`,
      `${name}-request`,
    ])
    const steps = ['request', 'attempt', 'request', 'attempt', 'end']
    expect(result).toEqual(
      Object.fromEntries(names.map((name) => [name, steps.map((step) => `${step} in ${name}`)])),
    )
  },
)

test('a subscriber runs in its own context, whoever causes the change', async () => {
  const result = await resultOf(`${IMPORTS}
    const registry = await createRegistry()
    const seen = { watch: [], topic: [], events: [], presence: [], fetch: [] }
    const note = (what) => () => void seen[what].push(store.getStore() ?? 'none')
    const presence = createPresence(registry, { fetch: () => (note('fetch')(), {}) })
    store.run('reader', () => {
      registry.watch('Mail').subscribe(note('watch'))
      registry.tracker.watch('room').subscribe(note('topic'))
      registry.subscribe(note('events'))
      presence.subscribe('room', note('presence'))
    })
    while (seen.presence.length < 1) await sleep(5)
    globalThis.monitor = new Monitor()
    store.run('writer', () => {
      registry.register({ name: 'Mail', version: '1.0.0' })
      presence.track(monitor, 'room', 'ada')
    })
    while (seen.presence.length < 2) await sleep(5)
    console.log(JSON.stringify(seen))`)
  const twice = ['reader', 'reader']
  expect(result).toEqual({ watch: twice, topic: twice, events: ['reader'], presence: twice, fetch: ['none'] })
})

test('a node, its probes, its leases and its connections keep no request alive', async () => {
  const result = await resultOf(`${IMPORTS}
    const server = createServer({ keepAliveTimeout: 60000 }, (_, response) => response.end())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    // undici starts a timer of its own at the first request of a process.
    await (await request('http://127.0.0.1:' + server.address().port)).body.text()
    const seed = await createRegistry()
    let registry, call
    const requests = {
      start: async () => { registry = await createRegistry({ join: seed.addresses, joinTimeoutMs: 60000 }) },
      register: () => registry.register({ name: 'Web', version: '1.0.0' }, { server, health: { liveness: () => true } }).announced(),
      lease: () => registry.register({ name: 'Mail', version: '1.0.0' }, { lease: 1e6 }),
      call: async () => (await (call = createFetch(registry))('service://Web')).text(),
    }
    const stores = []
    async function inRequest(name) {
      const own = { name }
      stores.push(new WeakRef(own))
      await store.run(own, requests[name])
    }
    for (const name of Object.keys(requests)) await inRequest(name)
    const alive = () => stores.flatMap((each) => each.deref()?.name ?? [])
    for (let round = 0; round < 50 && alive().length > 0; round++) { await sleep(100); gc() }
    console.log(JSON.stringify(alive()))`)
  expect(result).toEqual([])
})
