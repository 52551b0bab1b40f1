import { Client, credentials } from '@grpc/grpc-js'
import { request } from 'undici'
import { describe, expect, onTestFinished, test } from 'vitest'
import { CHANNEL_OPTIONS, registerResolver } from '../../../../src/calls/grpc/index.ts'
import { createFetch, dispatcher } from '../../../../src/calls/http/index.ts'
import { serveProxy } from '../../../../src/calls/proxy/index.ts'
import { createRegistry, type Registry } from '../../../../src/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { ECHO, listen } from '../../grpc/echo.ts'
import { addServer, registerWeb, says } from '../servers.ts'

async function nodeOf(join: readonly string[] = []): Promise<Registry> {
  const registry = await createRegistry({ cluster: CLUSTER, join, logger: false })
  onTestFinished(() => registry.close())
  return registry
}

const CALLS = {
  createFetch: async (registry: Registry) => (await createFetch(registry)('service://Web')).text(),
  dispatcher: async (registry: Registry) =>
    (await request('http://web.rollcall', { dispatcher: dispatcher(registry) })).body.text(),
  async proxy(registry: Registry) {
    const proxy = await serveProxy(registry, { port: 0, routes: [{ service: 'Web' }] })
    return await (await fetch(proxy.url)).text()
  },
}

describe('the first call of a new node waits for its sync', () => {
  test.each(Object.entries(CALLS))('in %s', async (_, call) => {
    const seed = await nodeOf()
    await addServer(seed, says('there'))
    expect(await call(await nodeOf(seed.addresses))).toBe('there')
  })

  test.each(['', '?balance=owner&key=k'])('in gRPC, with the query "%s"', async (query) => {
    const seed = await nodeOf()
    const { server, address } = await listen((_, respond) => respond(null, 'there'))
    onTestFinished(() => server.forceShutdown())
    registerWeb(seed, { address })
    registerResolver(await nodeOf(seed.addresses))
    const client = new Client(`rollcall:///Web${query}`, credentials.createInsecure(), CHANNEL_OPTIONS)
    onTestFinished(() => client.close())
    const { path, requestSerialize, responseDeserialize } = ECHO.who
    const answer = new Promise((resolve) =>
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, 'who', (error, name) =>
        resolve(error ?? name),
      ),
    )
    expect(await answer).toBe('there')
  })
})
