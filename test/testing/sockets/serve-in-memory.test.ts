import { expect, onTestFinished, test } from 'vitest'
import { createRegistry } from '../../../src/index.ts'
import { serveProxy } from '../../../src/calls/proxy/index.ts'
import { MemoryNetwork, memoryTransport, serveInMemory } from '../../../src/testing/index.ts'

const Billing = { name: 'Billing', version: '2.1.0' }

test('the proxy reaches a handler', async () => {
  const registry = await createRegistry({ transport: memoryTransport(new MemoryNetwork()) })
  onTestFinished(() => registry.close())
  serveInMemory(registry, Billing, async (got) =>
    Response.json([new URL(got.url).pathname, got.headers.get('x-tag'), await got.text()]),
  )
  const routes = [{ path: '/', service: 'Billing' }]
  const { url } = await serveProxy(registry, { host: '127.0.0.1', port: 0, routes })
  const init = { method: 'POST', headers: { 'x-tag': 'a' }, body: 'ü' }
  expect(await (await fetch(`${url}/pay`, init)).json()).toEqual(['/pay', 'a', 'ü'])
})

test('a real node is refused', async () => {
  const registry = await createRegistry({ logger: false })
  onTestFinished(() => registry.close())
  expect(() => serveInMemory(registry, Billing, () => new Response())).toThrow(/memoryTransport/)
})
