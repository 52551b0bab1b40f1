import { text } from 'node:stream/consumers'
import { createTRPCClient, httpLink, routerType } from '@trpc/client'
import { initTRPC } from '@trpc/server'
import { createHTTPHandler } from '@trpc/server/adapters/standalone'
import { Hono } from 'hono'
import { hc } from 'hono/client'
import openApiClient from 'openapi-fetch'
import { expect, test } from 'vitest'
import { billingRouter, type Router } from '../../../examples/trpc/router.ts'
import { createClient } from '../../../src/service/index.ts'
import { addServer, localRegistry, LONG_MS } from '../../calls/http/servers.ts'

const WEB = { name: 'Web', version: '1.1.0', functions: { 'pay/0': {}, 'refund/0': {} }, timeoutMs: LONG_MS }

const trpcOf = (client) =>
  createTRPCClient({ router: routerType<Router>(), links: [httpLink({ url: client.url, fetch: client })] })

test('tRPC: during a rollout that adds a procedure, no call fails', async () => {
  const registry = await localRegistry()
  const billing = trpcOf(createClient(registry, WEB))
  const before = createHTTPHandler({ router: initTRPC.create().router({ pay: billingRouter.pay }) })
  const old = await Promise.all(
    [1, 2, 3].map(() => addServer(registry, before, { functions: { 'pay/0': {} } })),
  )
  // No instance has it yet.
  const early = billing.refund.mutate({ id: 1 })
  for (const { handle } of old) {
    await addServer(registry, createHTTPHandler({ router: billingRouter }), WEB)
    for (let id = 1; id <= 12; id++) {
      expect(await billing.pay.mutate({ id })).toEqual({ id, state: 'paid' })
      expect(await billing.refund.mutate({ id })).toEqual({ id, state: 'refunded' })
    }
    handle.unregister()
  }
  expect(await early).toEqual({ id: 1, state: 'refunded' })
  expect(new Set(old.flatMap(({ requests }) => requests.map(({ url }) => url)))).toEqual(new Set(['/pay']))
})

test('tRPC: an unexpected error counts against a release, and an error of the caller does not', async () => {
  const registry = await localRegistry()
  const billing = trpcOf(createClient(registry, WEB))
  const { router, procedure } = initTRPC.create()
  const refund = procedure.mutation(() => Promise.reject(new Error('a bug')))
  await addServer(registry, createHTTPHandler({ router: billingRouter }), { ...WEB, version: '1.0.0' })
  await addServer(registry, createHTTPHandler({ router: router({ pay: billingRouter.pay, refund }) }), WEB)
  const answers = async (call) => {
    const all = []
    while (all.length < 60)
      all.push(
        await call().then(
          ({ state }) => state,
          ({ data }) => data.code,
        ),
      )
    return new Set(all.slice(-10))
  }
  expect(await answers(() => billing.pay.mutate({ id: 0 }))).toEqual(new Set(['NOT_FOUND']))
  await expect(billing.refund.mutate({ id: 1 })).rejects.toThrow('a bug')
  expect(await answers(() => billing.refund.mutate({ id: 1 }))).toEqual(new Set(['refunded']))
})

async function echoClient() {
  const registry = await localRegistry()
  await addServer(registry, async (request, response) =>
    response
      .setHeader('content-type', 'application/json')
      .end(JSON.stringify([request.method, request.url, await text(request)])),
  )
  return createClient(registry, WEB)
}

const ECHO = ['POST', '/invoices/7?by=card', '{"cents":5}']

test('the client of Hono', async () => {
  const web = await echoClient()
  const app = new Hono().post('/invoices/:id', (context) => context.json(ECHO))
  const call = { param: { id: '7' }, query: { by: 'card' }, json: { cents: 5 } }
  expect(await (await hc<typeof app>(web.url, { fetch: web }).invoices[':id'].$post(call)).json()).toEqual(
    ECHO,
  )
})

test('openapi-fetch', async () => {
  const web = await echoClient()
  const call = { params: { path: { id: 7 }, query: { by: 'card' } }, body: { cents: 5 } }
  expect((await openApiClient({ baseUrl: web.url, fetch: web }).POST('/invoices/{id}', call)).data).toEqual(
    ECHO,
  )
})
