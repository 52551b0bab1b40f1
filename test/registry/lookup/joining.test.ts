import { expect, test } from 'vitest'
import { createFetch } from '../../../src/calls/http/index.ts'
import { httpHandler } from '../../../src/http/index.ts'
import { createClient } from '../../../src/service/index.ts'
import {
  serveInMemory,
  simAddress,
  SimNode,
  simulate,
  type SimulatedNetwork,
} from '../../../src/testing/index.ts'
import { senderTo } from '../../http/handler-fixture.ts'

const WEB = { name: 'Web', version: '1.0.0' }
const KEY = { key: 'k' }

const start = (net: SimulatedNetwork, name: string, ...seeds: string[]) =>
  SimNode.start({ net, name, join: seeds.map(simAddress), options: { logger: false } })

/** Resolves with the code of the error, and the time that the call took. */
async function failureOf({ net, registry, clock }: SimNode) {
  const startedAt = clock.now()
  const failure = createFetch(registry)('service://Web').catch((error: unknown) => ({
    code: (error as { code: string }).code,
    ms: clock.now() - startedAt,
  }))
  return (await net.settle(failure)) as { code: string; ms: number }
}

test('until its first sync, the misses of a node are degraded, and it owns no key', () =>
  simulate({ seed: 1 }, async (net) => {
    const node = await start(net, 'b', 'a')
    const { registry } = node
    const send = senderTo(httpHandler(registry, { allowAnyone: true, clock: node.clock }))
    registry.register(WEB)
    const answers = async () => [
      registry.lookup('Mail').degraded,
      registry.lookup('Web', '2.0.0').degraded,
      ((await send('GET /v1/lookup/Mail')).json as { degraded: boolean }).degraded,
      ((await send('GET /v1/services/Mail')).json as { degraded: boolean }).degraded,
      !registry.owns('Web', undefined, KEY),
    ]
    await net.run(60_000)
    expect(await answers()).toEqual(Array(5).fill(true))
    const seed = await start(net, 'a')
    await net.settle(registry.whenReady())
    expect(await answers()).toEqual(Array(5).fill(false))
    await seed.close()
    await net.run(60_000)
    expect(await answers()).toEqual(Array(5).fill(false))
  }))

test('a node without seeds owns its keys at once, and the first of its seeds after 10 s', () =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = [await start(net, 'x'), await start(net, 'a', 'a', 'b')]
    for (const { registry } of nodes) registry.register(WEB)
    const owning = () => nodes.map(({ registry }) => registry.owns('Web', undefined, KEY))
    await net.run(9_000)
    expect(owning()).toEqual([true, false])
    await net.run(1_100)
    expect(owning()).toEqual([true, true])
  }))

test('a call waits at most until 5 s after the start of its node', () =>
  simulate({ seed: 1 }, async (net) => {
    const node = await start(net, 'b', 'a')
    await net.run(2_000)
    const { code, ms } = await failureOf(node)
    expect([code, Math.floor(ms / 100)]).toEqual(['ROLLCALL_CALL_NOSERVICE', 30])
    expect(await failureOf(node)).toEqual({ code, ms: 0 })
    expect(await failureOf(await start(net, 'alone'))).toEqual({ code, ms: 0 })
  }))

test('a call for a service that does not exist fails when the node has joined', () =>
  simulate({ seed: 1 }, async (net) => {
    await start(net, 'a')
    const { code, ms } = await failureOf(await start(net, 'b', 'a'))
    expect(code).toBe('ROLLCALL_CALL_NOSERVICE')
    expect(ms).toBeLessThan(1_000)
  }))

test('a waiting call fails when its registry closes', () =>
  simulate({ seed: 1 }, async (net) => {
    const node = await start(net, 'b', 'a')
    node.clock.setTimer(() => void node.registry.close(), 1_010)
    expect(await failureOf(node)).toEqual({ code: 'ROLLCALL_CLOSED', ms: 1_010 })
  }))

test('calls with owner wait for the sync, although the new node has an instance itself', () =>
  simulate({ seed: 1 }, async (net) => {
    serveInMemory((await start(net, 'a')).registry, WEB, () => new Response('a'))
    const { registry } = await start(net, 'b', 'a')
    serveInMemory(registry, { ...WEB, weight: 0 }, () => new Response('b'))
    const web = createClient(registry, WEB, { balance: 'owner' })
    expect(registry.lookupAll('Web')).toHaveLength(1)
    expect(await net.settle(web('/', KEY).then((response) => response.text()))).toBe('a')
  }))

test('a call whose deadline ends the wait fails once, and another call still gets the sync', () =>
  simulate({ seed: 1 }, async (net) => {
    const node = await start(net, 'b', 'a')
    const call = createFetch(node.registry)
    const patient = call('service://Web').then(async (response) => [
      await response.text(),
      node.clock.now() - startedAt < 4_000,
    ])
    const startedAt = node.clock.now()
    const hasty = call('service://Web', { deadlineMs: 100 }).catch((error: unknown) => error)
    expect(await net.settle(hasty)).toMatchObject({ code: 'ROLLCALL_CALL_NOSERVICE' })
    serveInMemory((await start(net, 'a')).registry, WEB, () => new Response('a'))
    expect(await net.settle(patient)).toEqual(['a', true])
  }))
