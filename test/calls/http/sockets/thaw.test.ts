import { Client, credentials } from '@grpc/grpc-js'
import { request } from 'undici'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createFetch, dispatcher } from '../../../../src/calls/http/index.ts'
import { CHANNEL_OPTIONS, registerResolver } from '../../../../src/calls/grpc/index.ts'
import type { Registry } from '../../../../src/index.ts'
import { serveProxy } from '../../../../src/calls/proxy/index.ts'
import { cluster, simulate } from '../../../../src/testing/index.ts'
import { ECHO, listen } from '../../grpc/echo.ts'
import { addServer, LONG_MS, registerWeb, says } from '../servers.ts'

const FROZEN_MS = 60_000

const block = (ms: number) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)

/** The nodes are simulated, and the calls are real. `thaw` ends before any timer of the caller has fired. */
const withCluster = (story: (world: Awaited<ReturnType<typeof worldOn>>) => Promise<void>) =>
  simulate({ seed: 1 }, async (net) => story(await worldOn(net)))

async function worldOn(net: Parameters<Parameters<typeof simulate>[1]>[0]) {
  const [caller, callee] = await cluster(2, { net })
  await net.run(5_000)
  const freeze = async (): Promise<void> => {
    await net.run(5_000)
    caller!.stall(FROZEN_MS)
  }
  return { net, caller: caller!, callee: callee!, freeze, thaw: () => net.run(FROZEN_MS - 1) }
}

async function addHttp(registry: Registry, name: string) {
  const { handle, server } = await addServer(registry, says(name))
  return () => {
    handle.unregister()
    server.close().closeAllConnections()
  }
}

async function addGrpc(registry: Registry, name: string) {
  const { server, address } = await listen((_, respond) => respond(null, name))
  onTestFinished(() => server.forceShutdown())
  const handle = registerWeb(registry, { address })
  return () => {
    handle.unregister()
    server.forceShutdown()
  }
}

const POST = { method: 'POST', body: 'once' } as const

/** Each returns a function that makes a call. */
const CLIENTS = {
  createFetch(registry: Registry) {
    const call = createFetch(registry, { timeoutMs: LONG_MS })
    return async () => (await call('service://Web', POST)).text()
  },
  dispatcher(registry: Registry) {
    const services = dispatcher(registry, { timeoutMs: LONG_MS })
    return async () => (await request('http://web.rollcall', { ...POST, dispatcher: services })).body.text()
  },
  async proxy(registry: Registry) {
    const proxy = await serveProxy(registry, { port: 0, routes: [{ service: 'Web', timeoutMs: LONG_MS }] })
    return async () => (await fetch(proxy.url, POST)).text()
  },
  grpc(registry: Registry) {
    registerResolver(registry)
    const client = new Client('rollcall:///Web', credentials.createInsecure(), CHANNEL_OPTIONS)
    onTestFinished(() => client.close())
    const { path, requestSerialize, responseDeserialize } = ECHO.who
    return () =>
      new Promise((resolve) =>
        client.makeUnaryRequest(path, requestSerialize, responseDeserialize, 'who', (error, name) =>
          resolve(error ?? name),
        ),
      )
  },
}

describe.each(Object.entries(CLIENTS))('the first call of %s after a thaw', (kind, clientOf) => {
  const add = kind === 'grpc' ? addGrpc : addHttp

  test.each(['replaced', 'replaced, although the caller is blocked', 'new'])(
    'reaches an instance that is %s',
    (change) =>
      withCluster(async ({ net, caller, callee, freeze, thaw }) => {
        const call = await clientOf(caller.registry)
        const stop = change === 'new' ? undefined : await add(callee.registry, 'old')
        await net.run(5_000)
        if (stop !== undefined) expect(await call()).toBe('old')
        await freeze()
        await add(callee.registry, 'new')
        await thaw()
        stop?.()
        const acquire =
          kind === 'grpc'
            ? vi.spyOn(caller.registry, 'acquire')
            : vi.spyOn(caller.registry.internals.lookups, 'selectorOfCalls')
        const answer = call().catch((error: unknown) => error)
        // The timers of the client are then due before Node has read that the old connection is closed.
        if (change.endsWith('blocked')) process.nextTick(block, 100)
        // The second choice follows the failure of the old instance.
        await expect
          .poll(() => acquire.mock.calls.length)
          .toBeGreaterThan(stop === undefined || kind === 'grpc' ? 0 : 1)
        await net.run(10_000)
        expect(await answer).toBe('new')
      }),
  )
})

test.each([{ timeoutMs: 20 }, { timeoutMs: LONG_MS, deadlineMs: 20 }])(
  'a call waits no longer than %j',
  (limits) =>
    withCluster(async ({ net, caller, freeze, thaw }) => {
      await freeze()
      net.isolate(caller)
      await thaw()
      await expect(
        net.settle(createFetch(caller.registry)('service://Web', limits), 100),
      ).rejects.toMatchObject({
        code: 'ROLLCALL_CALL_NOSERVICE',
        message: expect.stringContaining('has not caught up') as unknown,
      })
    }),
)

test('a node says that it is behind from the first turn until its sync, and then a miss is immediate', () =>
  withCluster(async ({ net, caller: { registry }, freeze, thaw }) => {
    const events: string[] = []
    for (const event of ['degraded', 'restored'] as const)
      registry.on(event, ({ reason }) => events.push(`${event} ${reason}`))
    const flags = () => [registry.degraded, registry.lookup('Web').degraded]
    await freeze()
    expect(flags()).toEqual([false, false])
    await thaw()
    expect(flags()).toEqual([true, true])
    await net.run(3_000)
    expect([flags(), events]).toEqual([
      [false, false],
      ['degraded behind', 'restored behind'],
    ])
    await expect(createFetch(registry)('service://Web', { timeoutMs: LONG_MS })).rejects.toThrow(
      /no instance$/,
    )
  }))

test.each(['crashed', 'cut off', 'closed'])('a wait ends on a node that stays alone: %s', (fate) =>
  withCluster(async ({ net, caller, callee, freeze, thaw }) => {
    await freeze()
    if (fate === 'crashed') callee.crash()
    else net.isolate(caller)
    await thaw()
    const call = createFetch(caller.registry)('service://Web', { timeoutMs: LONG_MS }).catch(
      (error: unknown) => error,
    )
    await (fate === 'closed' ? net.settle(caller.close()) : net.run(fate === 'crashed' ? 6_000 : 35_000))
    expect(await call).toMatchObject({
      code: fate === 'closed' ? 'ROLLCALL_CLOSED' : 'ROLLCALL_CALL_NOSERVICE',
    })
  }),
)

test('a node without peers and seeds is never behind', () =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = await cluster(1, { net })
    node!.stall(FROZEN_MS)
    await net.run(FROZEN_MS - 1)
    expect(node!.registry.degraded).toBe(false)
  }))
