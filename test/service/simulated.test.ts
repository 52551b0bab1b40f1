import { createServer } from 'node:http'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import express from 'express'
import Fastify from 'fastify'
import { request } from 'undici'
import { describe, expect, test, vi } from 'vitest'
import { createFetch, dispatcher, type CallError } from '../../src/calls/http/index.ts'
import type { RegistrationHandle } from '../../src/index.ts'
import { serve } from '../../src/service/index.ts'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../src/testing/index.ts'
import { keptLog } from '../support/kept-log.ts'
import { collectAll } from '../tracker/monitors/garbage.ts'

const Billing = { name: 'Billing', version: '2.1.0', timeoutMs: 60_000 }
const paid = (_, response) => response.end('paid')

interface Stage {
  readonly net: SimulatedNetwork
  readonly orders: SimNode
  readonly billing: SimNode
  readonly registration: RegistrationHandle
  readonly warnings: string[]
  readonly fetch: (path?: string, init?: RequestInit) => Promise<Response>
  /** The status and the body, or how the call has failed. */
  readonly call: (path?: string, init?: RequestInit) => Promise<string>
}

const outcome = (response: Promise<Response>): Promise<string> =>
  response
    .then(async (got) => `${got.status} ${await got.text()}`)
    .catch(
      (error: unknown) =>
        (error as Partial<CallError>).attempts?.map(({ why }) => why).join() ?? String(error),
    )

/** @param handlerOn - returns the handler for the node that serves */
const play = (handlerOn, scenario: (stage: Stage) => Promise<void>, network = {}, definition = {}) =>
  simulate({ seed: 1, delayMs: [10, 10], ...network }, async (net) => {
    const { logger, warnings } = keptLog()
    const [orders, billing] = await cluster(2, { net, each: (at) => (at === 1 ? { logger } : {}) })
    const serving = serve(billing.registry, { ...Billing, ...definition }, handlerOn(billing))
    const registration = await net.settle(serving)
    const fetchService = createFetch(orders.registry)
    const fetch = (path = '/', init = {}) => fetchService(`service://Billing${path}`, init)
    const call = (path, init) => outcome(fetch(path, init))
    await scenario({ net, orders, billing, registration, warnings, fetch, call })
  })

/** Answers after so many ms as its path says. `/stream` sends its headers first. */
const slow =
  ({ clock }: SimNode) =>
  ({ url }, response) => {
    const [, ms, how] = url.split('/')
    if (how === 'stream') response.write('half ')
    clock.setTimer(() => response.end('paid'), Number(ms))
  }

/** The virtual ms until the promise has settled. */
async function timeOf(net: SimulatedNetwork, promise: Promise<unknown>): Promise<number> {
  const startedAt = net.clock.now()
  return net.settle(promise.then(() => Math.round(net.clock.now() - startedAt)))
}

describe('an Express app', () => {
  const app = () =>
    express()
      .set('env', 'test')
      .use(express.json())
      .use('/nested', express.Router().use(express.Router()))
      .post('/pay/:id', ({ params, query, body, ip }, response) => {
        response
          .cookie('a', '1')
          .cookie('b', '2')
          .json({ ...params, ...query, ...body, ip })
      })
      .get('/broken', () => Promise.reject(new Error('no money')))
  const init = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{"sum":"ü"}',
  } as const
  const answer = { id: '7', n: '1', sum: 'ü', ip: '198.18.0.1' }

  test('is reached by each kind of caller', () =>
    play(app, async ({ net, orders, billing, fetch }) => {
      const response = await net.settle(fetch('/pay/7?n=1', init))
      expect(response.headers.getSetCookie()).toEqual(['a=1; Path=/', 'b=2; Path=/'])
      expect(await net.settle(response.json())).toEqual(answer)
      const options = { ...init, dispatcher: dispatcher(orders.registry) }
      const dispatched = request('http://billing.rollcall/pay/7?n=1', options).then(({ body }) => body.json())
      expect(await net.settle(dispatched)).toEqual(answer)
      const own = createFetch(billing.registry)('service://Billing/pay/7?n=1', init).then((got) => got.json())
      expect(await net.settle(own)).toEqual({ ...answer, ip: '127.0.0.1' })
    }))

  test.each([
    ['/nested/nothing', 404],
    ['/broken', 500],
    ['/readyz', 200],
  ])('answers %s with %i in two round trips, although it uses setImmediate', (path, status) =>
    play(app, async ({ net, fetch }) => {
      const ended = vi.fn()
      void fetch(path).then(ended)
      await net.run(40)
      expect(ended.mock.calls).toMatchObject([[{ status }]])
    }),
  )
})

test('the routing of Fastify works, and a server of its own is refused', async () => {
  const app = Fastify().post('/pay', ({ body }) => body)
  await app.ready()
  await play(
    () => app.routing.bind(app),
    async ({ net, billing, call }) => {
      expect(await net.settle(call('/pay', { method: 'POST', body: 'paid' }))).toBe('200 paid')
      await expect(serve(billing.registry, Billing, createServer())).rejects.toMatchObject({
        code: 'ROLLCALL_INVALID_ARGUMENT',
        message: expect.stringContaining('request listener'),
      })
    },
  )
})

test('of an address in the definition, only the path counts', () =>
  play(
    () => (got, response) => response.end(got.url),
    async ({ net, call }) => expect(await net.settle(call('/pay'))).toBe('200 /api/pay'),
    {},
    { address: 'https://127.0.0.1:1/api' },
  ))

test('an error of the handler gives 500, or cuts the response, and is logged', () =>
  play(
    () =>
      async ({ url }, response) => {
        if (url === '/late') await new Promise((resolve) => response.write('half', resolve))
        throw new Error('no money')
      },
    async ({ net, call, warnings }) => {
      expect(await net.settle(call())).toBe('500 ')
      expect(await net.settle(call('/late', { method: 'POST' }))).toMatch(/terminated|reset/)
      expect(warnings).toEqual(Array(2).fill(expect.stringContaining('no money')))
    },
  ))

test('long bodies and streams pass in both directions, also with loss', () =>
  play(
    () => (got, response) => got.pipe(response),
    async ({ net, call }) => {
      const long = 'x'.repeat(1_000_000)
      expect(await net.settle(call('/', { method: 'PUT', body: long }))).toBe(`200 ${long}`)
      const body = Readable.from(['a', 'b']) as never
      expect(await net.settle(call('/', { method: 'DELETE', body, duplex: 'half' }))).toBe('200 ab')
      expect(await net.settle(call('/', { method: 'HEAD' }))).toBe('200 ')
    },
    { loss: 0.05 },
  ))

test('an endless body is written only as fast as the caller reads, and closes when it leaves', () => {
  let bytes = 0
  const onClose = vi.fn()
  function* chunks() {
    for (; ; bytes += 10_000) yield Buffer.alloc(10_000)
  }
  return play(
    () => (_, response) => Readable.from(chunks()).pipe(response.on('close', onClose)),
    async ({ net, fetch }) => {
      const reader = (await net.settle(fetch())).body!.getReader()
      await net.run(1_000)
      expect(bytes).toBeLessThan(1_000_000)
      while (bytes < 2_000_000) await net.settle(reader.read())
      await reader.cancel()
      await net.run(10)
      expect(onClose).toHaveBeenCalledOnce()
    },
  )
})

test('an upload is sent only as fast as the handler reads', () => {
  let bytes = 0
  const body = new ReadableStream({
    pull: (controller) => controller.enqueue(new Uint8Array(10_000).fill((bytes += 10_000))),
  })
  return play(
    () => () => undefined,
    async ({ net, call }) => {
      void call('/', { method: 'PUT', body, duplex: 'half' })
      await net.run(2_000)
      expect([bytes > 0, bytes < 1_000_000]).toEqual([true, true])
    },
  )
})

test('a connection is used again, and the time-outs of the server run on virtual time', () =>
  play(slow, async ({ net, call, registration }) => {
    registration.server!.setTimeout(1_000)
    expect([await timeOf(net, call('/0')), await timeOf(net, call('/0'))]).toEqual([40, 20])
    const hanging = call('/5000', { method: 'POST' })
    expect([await timeOf(net, hanging), await hanging]).toEqual([1_020, 'reset'])
  }))

test.each<[string, (stage: Stage) => unknown, string, number]>([
  ['crash', ({ billing }) => billing.crash(), 'reset', 110],
  ['stall', ({ billing }) => billing.stall(900), '200 paid', 1_010],
  ['close', ({ billing }) => billing.close(), '200 paid', 540],
  ['unregister', ({ registration }) => registration.unregister(), '200 paid', 540],
])('a %s reaches a running call', (_, fault, expected, ms) =>
  play(slow, async (stage) => {
    stage.net.clock.setTimer(() => void fault(stage), 100)
    const running = stage.call('/500', { method: 'POST' })
    expect([await timeOf(stage.net, running), await running]).toEqual([ms, expected])
  }),
)

test('no listener of a request runs after a crash', () => {
  const onClose = vi.fn()
  return play(
    () => (got, response) => {
      for (const each of [got, got.socket, response]) each.on('close', onClose).on('error', onClose)
      response.write('half')
    },
    async ({ net, billing, fetch }) => {
      const body = (await net.settle(fetch())).text().catch(String)
      billing.crash()
      expect(await net.settle(body)).toContain('terminated')
      expect(onClose).not.toHaveBeenCalled()
    },
  )
})

test('a simulation that ends with open requests is freed', async () => {
  let ended: WeakRef<SimulatedNetwork>
  await play(
    () => () => undefined,
    async ({ net, call }) => {
      ended = new WeakRef(net)
      void call()
      await net.run(100)
    },
  )
  await collectAll()
  expect(ended.deref()).toBeUndefined()
})

test('the end of its last connection does not end the instance', () =>
  play(
    () => (_, response) => response.setHeader('connection', 'close').end('paid'),
    async ({ net, call, registration }) => {
      expect([await net.settle(call()), await net.settle(call())]).toEqual(['200 paid', '200 paid'])
      expect(registration.ready).toBe(true)
    },
  ))

test('a connection that arrives in a stall is reset if the server closes first', () => {
  const handler = vi.fn(paid)
  return play(
    () => handler,
    async ({ net, billing, call, registration }) => {
      billing.clock.setTimer(() => registration.server!.close(), 1)
      billing.stall(500)
      expect([await net.settle(call('/', { method: 'POST' })), handler.mock.calls]).toEqual(['reset', []])
    },
  )
})

test('a server that has closed refuses connections', () =>
  play(
    () => paid,
    async ({ net, call, registration }) => {
      const calling = call('/', { method: 'POST' })
      const closed = new Promise((resolve) => registration.server!.close(resolve))
      expect([await net.settle(calling), await closed]).toEqual(['unreachable', undefined])
      expect([registration.active, registration.server!.address()]).toEqual([false, null])
    },
  ))

describe('a stop', () => {
  test.each([
    ['/2000', '200 paid'],
    ['/2000/stream', '200 half paid'],
  ])('waits for the request %s, and not for its idle connection', (path, expected) =>
    play(slow, async ({ net, billing, call, warnings, registration }) => {
      const running = call(path, { method: 'POST' })
      await net.run(100)
      const after = vi.fn()
      void billing.registry.shutdown({ settleMs: 500, graceMs: 20_000, after })
      await net.run(1_900)
      expect([registration.server!.listening, after.mock.calls.length]).toEqual([false, 0])
      await net.run(200)
      expect([await running, warnings, after.mock.calls.length]).toEqual([expected, [], 1])
    }),
  )

  test('cuts a request at graceMs, and says so', () =>
    play(slow, async ({ net, billing, call, warnings }) => {
      const running = call('/50000', { method: 'POST' })
      await net.run(100)
      void billing.registry.shutdown({ graceMs: 3_000 })
      expect([await timeOf(net, running), await running]).toEqual([3_010, 'reset'])
      expect(warnings).toEqual([expect.stringMatching(/graceMs.*1 (?:open )?request/)])
    }))

  test('waits for a handler that goes on after its response', () => {
    const order: string[] = []
    const handlerOn =
      ({ clock }: SimNode) =>
      async (_, response) => {
        response.end()
        await new Promise((resolve) => clock.setTimer(resolve, 4_000))
        order.push('handler')
      }
    return play(handlerOn, async ({ net, billing, call }) => {
      await net.settle(call())
      await net.settle(billing.registry.shutdown({ graceMs: 20_000, after: () => order.push('after') }))
      expect(order).toEqual(['handler', 'after'])
    })
  })

  test('loses no byte for a caller that reads late', () =>
    play(
      () => (_, response) => response.end('x'.repeat(150_000)),
      async ({ net, billing, fetch }) => {
        const response = await net.settle(fetch())
        void billing.registry.shutdown({ graceMs: 20_000 })
        await net.run(5_000)
        expect(await net.settle(text(response.body!))).toHaveLength(150_000)
      },
    ))

  /** Restarts both instances in turn, under POSTs, which are never repeated. Returns the result and time of each. */
  async function rollOut(seed: number): Promise<string[]> {
    const ends: string[] = []
    await simulate({ seed, delayMs: [1, 30] }, async (net) => {
      const [orders, ...nodes] = await cluster(3, { net })
      for (const node of nodes) await net.settle(serve(node.registry, Billing, slow(node)))
      const fetch = createFetch(orders.registry)
      let isCalling = true
      const callers = [1, 2, 3].map(async () => {
        while (isCalling && orders.alive) {
          const end = await outcome(fetch('service://Billing/50', { method: 'POST' }))
          ends.push(`${end} at ${net.clock.now()}`)
        }
      })
      for (const node of nodes) {
        await net.run(300)
        await net.settle(node.registry.shutdown())
        await node.restart()
        await net.settle(serve(node.registry, Billing, slow(node)))
      }
      isCalling = false
      await net.settle(Promise.all(callers))
    })
    return ends
  }

  test.each([1, 2, 3])('loses no call in a rollout with the seed %i, which repeats it', async (seed) => {
    const ends = await rollOut(seed)
    expect(new Set(ends.map((end) => end.split(' at ')[0]))).toEqual(new Set(['200 paid']))
    expect(await rollOut(seed)).toEqual(ends)
  })
})
