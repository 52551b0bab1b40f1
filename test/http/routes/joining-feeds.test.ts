import { expect, test } from 'vitest'
import { httpHandler } from '../../../src/http/index.ts'
import { simAddress, SimNode, SimulatedNetwork } from '../../../src/testing/index.ts'
import { detailIn, senderTo } from '../handler-fixture.ts'

const BILLING = { name: 'Billing', version: '1.0.0', address: '127.0.0.1:4000' }

async function withoutSeed(net: SimulatedNetwork) {
  const { registry, clock } = await SimNode.start({ net, name: 'a', join: [simAddress('b')], options: {} })
  const send = senderTo(httpHandler(registry, { allowAnyone: true, clock }))
  /** What all three feeds answer: whether they list Billing, or their status. */
  const poll = async () => {
    const replies = await Promise.all([
      send('GET /v1/sd/prometheus'),
      send('GET /v1/sd/traefik'),
      send('POST /v3/discovery:endpoints', { body: { resource_names: ['Billing'] } }),
    ])
    return [...new Set(replies.map(({ status, text }) => (status === 200 ? text.includes(':4000') : status)))]
  }
  return { registry, send, poll }
}

test('the feeds answer 503 until the node has the entries of the cluster', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const { registry, send, poll } = await withoutSeed(net)
  expect(await poll()).toEqual([503])
  await net.run(600_000)
  expect(await poll()).toEqual([503])
  expect(detailIn(await send('GET /v1/sd/traefik'))).toContain('has not joined its cluster: /memory/b')
  const b = await SimNode.start({ net, name: 'b', join: [], options: {} })
  b.registry.register(BILLING)
  await net.settle(registry.whenReady())
  expect(await poll()).toEqual([true])
})

test('a node that cannot join lists its own services after 10 s, and also tells when they end', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const { registry, poll } = await withoutSeed(net)
  const registration = registry.register(BILLING)
  await net.run(9_999)
  expect(await poll()).toEqual([503])
  await net.run(1)
  expect(await poll()).toEqual([true])
  registration.unregister()
  expect(await poll()).toEqual([false])
})

test('an empty list of a service is degraded until the node has joined, and any list in a freeze', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const { registry, send } = await withoutSeed(net)
  registry.register(BILLING)
  const degraded = async () =>
    (await Promise.all([send('GET /v1/services/Billing'), send('GET /v1/services/Mail')])).map(
      ({ json }) => (json as { degraded: boolean }).degraded,
    )
  expect(await degraded()).toEqual([false, true])
  await SimNode.start({ net, name: 'b', join: [], options: {} })
  await net.settle(registry.whenReady())
  expect(await degraded()).toEqual([false, false])
  registry.freeze()
  expect(await degraded()).toEqual([true, true])
})
