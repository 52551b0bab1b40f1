import { Readable } from 'node:stream'
import { request } from 'undici'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createFetch, dispatcher, type CallError } from '../../src/calls/http/index.ts'
import { createRegistry } from '../../src/index.ts'
import { createClient } from '../../src/service/index.ts'
import { cluster, MemoryNetwork, memoryTransport, serveInMemory, simulate } from '../../src/testing/index.ts'
import type { SimNode, SimulatedNetwork } from '../../src/testing/index.ts'

type Handler = Parameters<typeof serveInMemory>[2]

const Billing = { name: 'Billing', version: '2.1.0', timeoutMs: 3_000 }
const never = new Promise<never>(() => undefined)

const echo: Handler = async (got) =>
  Response.json({
    method: got.method,
    target: got.url.replace(/^http:\/\/[^/]+/, ''),
    tag: got.headers.get('x-tag'),
    body: await got.text(),
  })

describe('on real time', () => {
  async function start(handler: Handler) {
    const network = new MemoryNetwork()
    const billing = await createRegistry({ transport: memoryTransport(network) })
    const orders = await createRegistry({ transport: memoryTransport(network, { join: billing.addresses }) })
    for (const registry of [orders, billing]) onTestFinished(() => registry.close())
    serveInMemory(billing, Billing, handler)
    await orders.waitFor('Billing')
    return { orders, billing, client: createClient(orders, Billing) }
  }

  test('each kind of caller reaches the handler', async () => {
    const { orders, client } = await start(echo)
    const init = { method: 'POST', headers: { 'x-tag': 'a' }, body: 'ü' } as const
    const url = 'http://billing.rollcall/pay'
    const answers = [
      (await client('/pay?n=1', init)).json(),
      (await createFetch(orders)('service://Billing/pay?n=1', init)).json(),
      (await createFetch(orders, { fetch })('service://Billing/pay?n=1', init)).json(),
      (await request(url, { ...init, query: { n: 1 }, dispatcher: dispatcher(orders) })).body.json(),
    ]
    for (const answer of answers)
      expect(await answer).toEqual({ method: 'POST', target: '/pay?n=1', tag: 'a', body: 'ü' })
  })

  test('each kind of body arrives, and returns as a stream', async () => {
    const { client } = await start((got) => new Response(got.body))
    const long = 'x'.repeat(1_000_000)
    for (const [body, text] of [
      [new Uint8Array([97, 98]), 'ab'],
      [new Blob(['ab']), 'ab'],
      [Readable.from(['a', 'b']), 'ab'],
      [long, long],
    ] as const)
      expect(await (await client('/', { method: 'PUT', body: body as never, duplex: 'half' })).text()).toBe(
        text,
      )
  })

  test('redirects, repeated headers and HEAD work', async () => {
    const headers = ['a=1', 'b=2'].map((cookie): [string, string] => ['set-cookie', cookie])
    const { client } = await start(({ url }) =>
      url.endsWith('/old') ? Response.redirect(new URL('/new', url).href) : new Response('new', { headers }),
    )
    const response = await client('/old')
    expect([response.url, await response.text()]).toEqual(['http://billing.rollcall/new', 'new'])
    expect((await client('/', { method: 'HEAD' })).headers.getSetCookie()).toEqual(['a=1', 'b=2'])
  })

  test.each<[string, Handler]>([
    ['Error: no money', () => Promise.reject(new Error('no money'))],
    ['TypeError: The handler must return a Response', () => 'paid' as never],
  ])('a handler that fails gives 500 with "%s"', async (text, handler) => {
    const response = await (await start(handler)).client('/')
    expect([response.status, await response.text()]).toEqual([500, text])
  })

  test('a handler that is no function is refused', async () => {
    const { billing } = await start(echo)
    expect(() => serveInMemory(billing, Billing, {} as never)).toThrow(/must be a function/)
  })
})

describe('in a simulation', () => {
  interface Stage {
    readonly net: SimulatedNetwork
    readonly orders: SimNode
    readonly billing: SimNode
    readonly call: (path?: string, init?: RequestInit) => Promise<Response>
  }

  const play = (handler: Handler, scenario: (stage: Stage) => Promise<void>, options = {}) =>
    simulate({ seed: 1, delayMs: [10, 10], ...options }, async (net) => {
      const [orders, billing] = await cluster(2, { net })
      serveInMemory(billing.registry, Billing, handler)
      await net.settle(orders.registry.waitFor('Billing'))
      const fetch = createFetch(orders.registry)
      await scenario({
        net,
        orders,
        billing,
        call: (path = '/', init = {}) => fetch(`service://Billing${path}`, init),
      })
    })

  /** How a call ends, and after how many ms. */
  async function endOf(net: SimulatedNetwork, call: Promise<Response>): Promise<string> {
    const startedAt = net.clock.now()
    const how = call.then(
      ({ status }) => status,
      (error: unknown) => (error as CallError).attempts.map(({ why }) => why).join(),
    )
    return net.settle(how.then((text) => `${text} after ${Math.round(net.clock.now() - startedAt)}`))
  }

  test('a call takes a round trip, and one more if it has to connect', () =>
    play(echo, async ({ net, call }) => {
      expect(await endOf(net, call())).toBe('200 after 40')
      expect(await endOf(net, call())).toBe('200 after 20')
      await net.run(4_000)
      expect(await endOf(net, call())).toBe('200 after 40')
    }))

  test.each<[string, (stage: Stage) => unknown, string, string]>([
    ['crash', ({ billing }) => billing.crash(), 'unreachable after 20', 'reset after 110'],
    ['restart', ({ billing }) => billing.restart(), 'unreachable after 20', 'reset after 110'],
    ['stall', ({ billing }) => billing.stall(9_000), 'timeout after 3000', 'timeout after 3000'],
    ['split', ({ net, billing }) => net.isolate(billing), 'unreachable after 2000', 'timeout after 3000'],
    [
      'firewall',
      ({ net, orders, billing }) => net.reject(orders, billing),
      'unreachable after 20',
      '200 after 540',
    ],
  ])('a %s reaches new and running calls', async (_, fault, ofNew, ofRunning) => {
    let node: SimNode
    const slow: Handler = () =>
      new Promise((resolve) => node.clock.setTimer(() => resolve(new Response()), 500))
    await play(slow, async (stage) => {
      await fault(stage)
      expect(await endOf(stage.net, stage.call())).toBe(ofNew)
    })
    await play(slow, async (stage) => {
      node = stage.billing
      stage.net.clock.setTimer(() => void fault(stage), 100)
      expect(await endOf(stage.net, stage.call())).toBe(ofRunning)
    })
  })

  test('a node that closes resets its calls, and lets those finish that it has made', async () => {
    await play(
      () => never,
      async ({ net, billing, call }) => {
        net.clock.setTimer(() => void billing.close(), 100)
        expect(await endOf(net, call())).toMatch(/^reset/)
      },
    )
    await play(echo, async ({ net, orders, call }) => {
      const running = call()
      void orders.close()
      expect(await endOf(net, running)).toBe('200 after 40')
    })
  })

  test('a call goes on after a short split, and an isolated node reaches its own instance', () =>
    play(echo, async ({ net, billing, call }) => {
      net.isolate(billing)
      expect(await endOf(net, createClient(billing.registry, Billing)('/'))).toBe('200 after 0')
      net.clock.setTimer(() => net.heal(), 100)
      expect(await endOf(net, call())).toBe('200 after 240')
    }))

  test.each(['aborts', 'times out', 'crashes'])('the signal aborts when the caller %s', (how) => {
    const signals: AbortSignal[] = []
    const handler: Handler = ({ signal }) => (signals.push(signal), never)
    return play(handler, async ({ net, orders, call }) => {
      const leaving = new AbortController()
      call('/', { signal: leaving.signal }).catch(() => undefined)
      await net.run(100)
      expect(signals.map(({ aborted }) => aborted)).toEqual([false])
      if (how === 'aborts') leaving.abort()
      if (how === 'crashes') orders.crash()
      await net.run(how === 'times out' ? 3_000 : 10)
      expect(signals[0].aborted).toBe(true)
    })
  })

  test('an endless body is read only as fast as the caller reads, and is cancelled when it leaves', () => {
    const source = { bytes: 0, isCancelled: false }
    const body = new ReadableStream({
      pull: (controller) => controller.enqueue(new Uint8Array(10_000).fill((source.bytes += 10_000))),
      cancel: () => void (source.isCancelled = true),
    })
    return play(
      () => new Response(body),
      async ({ net, call }) => {
        const reader = (await net.settle(call())).body!.getReader()
        await net.run(1_000)
        expect(source.bytes).toBeLessThan(400_000)
        while (source.bytes < 1_000_000) await net.settle(reader.read())
        await reader.cancel()
        await net.run(10)
        expect(source.isCancelled).toBe(true)
      },
    )
  })

  test('a body that fails breaks off', () =>
    play(
      () => new Response(new ReadableStream({ pull: (controller) => controller.error(new Error('lost')) })),
      async ({ net, call }) => {
        await expect(net.settle(call().then((response) => response.text()))).rejects.toThrow('terminated')
      },
    ))

  test('the same seed gives the same run', async () => {
    async function run(seed: number): Promise<string[]> {
      const ends: string[] = []
      const scenario = async ({ net, call }: Stage) => {
        for (let count = 0; count < 20; count++)
          ends.push(await endOf(net, call('/', { method: 'PUT', body: 'a' })))
      }
      await play(echo, scenario, { seed, delayMs: [1, 50], loss: 0.1 })
      return ends
    }
    expect(await run(1)).toEqual(await run(1))
    expect(await run(1)).not.toEqual(await run(2))
  })
})
