import { expect, onTestFinished, test } from 'vitest'
import { createRegistry } from '../../../src/index.ts'
import { serveProxy } from '../../../src/calls/proxy/index.ts'
import { serve } from '../../../src/service/index.ts'
import {
  cluster,
  MemoryNetwork,
  memoryTransport,
  serveInMemory,
  simulate,
} from '../../../src/testing/index.ts'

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

test('the proxy of a simulated node reaches serve', () =>
  simulate({ seed: 1 }, async (net) => {
    const [edge, billing] = await cluster(2, { net })
    await net.settle(serve(billing.registry, Billing, (got, response) => response.end(got.url)))
    const routes = [{ path: '/', service: 'Billing' }]
    const { url } = await serveProxy(edge.registry, { host: '127.0.0.1', port: 0, routes })
    const answer = fetch(`${url}/pay`).then((response) => response.text())
    expect(await net.settle(answer, 600_000)).toBe('/pay')
  }))

test('on a plain MemoryNetwork, serve has a real server', async () => {
  const registry = await createRegistry({ transport: memoryTransport(new MemoryNetwork()) })
  onTestFinished(() => registry.close())
  const { instance } = await serve(registry, Billing, (_, response) => response.end('paid'))
  expect(await (await fetch(`http://${instance.address}`)).text()).toBe('paid')
})

test('a real node is refused', async () => {
  const registry = await createRegistry({ logger: false })
  onTestFinished(() => registry.close())
  expect(() => serveInMemory(registry, Billing, () => new Response())).toThrow(/memoryTransport/)
})
