import { describe, expect, test } from 'vitest'
import { stopOneOfTwo } from './load.ts'
import { startMachine } from './machine.ts'
import { BILLING, ORDERS, recipe, recipeFiles } from './recipes.ts'

const RUNTIMES = recipe('bun billing.mjs').replaceAll(' billing.mjs', '').split('\n')

/** Offers an echo service with a large entry, and calls that of the other runtime in each way. */
const PEER = `import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRegistry } from 'rollcall'
import { openConsole } from 'rollcall/console'
import { createFetch } from 'rollcall/fetch'
import { serveHttp } from 'rollcall/http'
import { serveProxy } from 'rollcall/proxy'

const [name, other] = process.argv.slice(2)
const range = '127.0.0.1:7400-7401'
const registry = await createRegistry({ listen: range, join: range, secret: 'a secret of this test' })
await openConsole(registry, { path: name + '.sock' })
const server = createServer((request, response) => request.pipe(response.setHeader('content-type', request.headers['content-type'] ?? 'text/plain')))
await once(server.listen(), 'listening')
registry.register({ name, version: '1.0.0', metadata: { text: randomBytes(1_500).toString('base64') } }, { server })
await registry.waitFor(other, '1.0.0', { timeoutMs: 90_000 })

const call = createFetch(registry, { timeoutMs: 60_000 })
const url = 'service://' + other
const post = (body) => ({ method: 'POST', body, duplex: 'half' })
const form = new FormData()
form.set('field', 'form')
const proxy = await serveProxy(registry, { port: 0, routes: [{ service: other, timeoutMs: 60_000 }] })
const api = await serveHttp(registry, { port: 0 })
const responses = await Promise.all([
  call(url, post('text')),
  call(new Request(url, post('request'))),
  call(url, post(new Blob(['stream']).stream())),
  fetch(proxy.url, post('proxy')),
  fetch(api.url + '/v1/services'),
])
// A body must outlast a garbage collection before it is read.
let collections = 0
const collected = new FinalizationRegistry(() => collections++)
while (collections < 20) {
  collected.register(new Uint8Array(4_000_000).fill(1))
  await new Promise((resolve) => setTimeout(resolve, 5))
}
console.log(JSON.stringify({
  texts: await Promise.all(responses.map((response) => response.text())),
  field: (await (await call(url, post(form))).formData()).get('field'),
  areResponses: responses.every((response) => response instanceof Response),
  missing: await call('service://None').catch(({ code }) => code),
  aborted: await call(url, { signal: AbortSignal.abort() }).catch(({ name }) => name),
}))`

/** An older undici has set its global dispatcher. Then a caller leaves two pipelined streams. */
const LEFT = `import { once } from 'node:events'
import { connect } from 'node:net'
import { createRegistry } from 'rollcall'
import { createClient, serve } from 'rollcall/service'

const [key, dispatcher] = [Symbol.for('undici.globalDispatcher.1'), { dispatch() {} }]
globalThis[key] = dispatcher
const service = { name: 'Billing', version: '1.0.0' }
const registry = await createRegistry()
createClient(registry, service)
await serve(registry, service, (_, response) => (response.write('a'), new Promise(() => {})), { host: '127.0.0.1', port: 8080 })
const caller = connect(8080, '127.0.0.1')
caller.write('GET / HTTP/1.1\\r\\nHost: a\\r\\n\\r\\n'.repeat(2))
await once(caller, 'data')
caller.destroy()
await registry.shutdown({ settleMs: 0, graceMs: 3_600_000 })
console.log(globalThis[key] === dispatcher ? 'kept' : 'replaced')`

/** Drops two bodies that never end, and makes garbage until their connections have closed. */
const DROPPED = `import { createRegistry } from 'rollcall'
import { createClient, serve } from 'rollcall/service'

const service = { name: 'Billing', version: '1.0.0', timeoutMs: 60_000 }
const registry = await createRegistry()
let closed = 0
await serve(registry, service, (_, response) => void response.on('close', () => closed++).write('a'), { host: '127.0.0.1' })
const billing = createClient(registry, service)
for (const init of [{}, { referrer: billing.url }]) await billing('/', init).then(() => {})
while (closed < 2) {
  globalThis.garbage = Array.from({ length: 100_000 }, () => ({}))
  await new Promise((resolve) => setTimeout(resolve, 5))
}
console.log('closed')
process.exit()`

/** Exchanges short and long messages with the other runtime, and prints how many have come in order, and on which way. */
const MEMBER = `import { createRegistry } from 'rollcall'
import { createPubSub } from 'rollcall/pubsub'

const range = '127.0.0.1:7400-7401'
const registry = await createRegistry({ listen: range, join: range, secret: 'a secret of this test' })
const pubsub = createPubSub(registry)
const [other, last] = [Promise.withResolvers(), Promise.withResolvers()]
let count = 0
pubsub.subscribe('hello', ({ node }) => node === registry.tracker.id || other.resolve())
pubsub.subscribe('numbers', ({ node, payload: [number] }) => {
  if (node !== registry.tracker.id && number === count && ++count === 5_000) last.resolve()
})
setInterval(() => pubsub.publish('hello', 0), 100)
await other.promise
for (let number = 0; number < 5_000; number++) pubsub.publish('numbers', [number, 'x'.repeat(number % 500 ? 10 : 300_000)])
await Promise.all([pubsub.flush(), last.promise])
const [{ members }] = await registry.pubsubs('default', { timeoutMs: 60_000 })
const { sockets, streams } = members.find(({ node }) => node === registry.tracker.id)
console.log(JSON.stringify({ count, sockets, streams, gaps: registry.diagnostics().pubsub.gaps }))`

describe.each(RUNTIMES)('%s', (runtime) => {
  test('runs the two services of the README', async () => {
    const machine = await startMachine({ ...recipeFiles('billing.mjs'), 'orders.mjs': ORDERS })
    await machine.start(`${runtime} billing.mjs`)
    expect(await machine.run(`timeout 90 ${runtime} orders.mjs`)).toBe('paid')
  })

  test('stops without a lost call', async () => {
    const machine = await startMachine({ 'billing.mjs': BILLING })
    expect(['SIGTERM', 143]).toContain(
      await stopOneOfTwo(machine, `${runtime} billing.mjs`, undefined, runtime),
    )
  })

  test('keeps the dispatcher of an older undici, and does not wait for a caller that has left', async () => {
    const machine = await startMachine({ 'left.mjs': LEFT })
    expect(await machine.run(`timeout -s KILL 60 ${runtime} left.mjs`)).toBe('kept')
  })

  test('closes the connection of a body that nobody can read any longer', async () => {
    const machine = await startMachine({ 'dropped.mjs': DROPPED })
    expect(await machine.run(`timeout -s KILL 60 ${runtime} dropped.mjs`)).toBe('closed')
  })

  test('exchanges messages with Node, on a stream', async () => {
    const machine = await startMachine({ 'member.mjs': MEMBER })
    for (const { lines } of [
      await machine.start('node member.mjs'),
      await machine.start(`${runtime} member.mjs`),
    ]) {
      await expect.poll(() => lines).toHaveLength(1)
      expect(JSON.parse(lines[0]!)).toEqual({ count: 5_000, sockets: 0, streams: 1, gaps: 0 })
    }
  })

  test('exchanges large entries and calls with Node, and serves the proxy, the HTTP API and the console', async () => {
    const machine = await startMachine({ 'peer.mjs': PEER })
    // The console writes its socket.
    const trusted = runtime.replace('--allow-read', '--allow-read --allow-write')
    const peers = [
      await machine.start('node peer.mjs Node Guest'),
      await machine.start(`${trusted} peer.mjs Guest Node`),
    ]
    for (const { lines } of peers) {
      await expect.poll(() => lines).toHaveLength(1)
      expect(JSON.parse(lines[0]!)).toEqual({
        texts: ['text', 'request', 'stream', 'proxy', expect.stringContaining('Guest')],
        areResponses: true,
        field: 'form',
        missing: 'ROLLCALL_CALL_NOSERVICE',
        aborted: 'AbortError',
      })
    }
    expect(await machine.run('rollcall nodes --socket Guest.sock')).toMatch(/ up /)
  })
})
