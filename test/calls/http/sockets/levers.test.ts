import { expect, test } from 'vitest'
import { createFetch } from '../../../../src/calls/http/index.ts'
import { serveProxy } from '../../../../src/calls/proxy/index.ts'
import type { Registry } from '../../../../src/registry/registry.ts'
import { addServer, localRegistry, says } from '../servers.ts'

const CLIENTS: Record<string, (registry: Registry) => Promise<() => Promise<Response>>> = {
  createFetch: (registry) => {
    const fetch = createFetch(registry)
    return Promise.resolve(() => fetch('service://Web/'))
  },
  'the proxy': async (registry) => {
    const { url } = await serveProxy(registry, { port: 0, routes: [{ service: 'Web' }] })
    return () => fetch(url)
  },
}

test.each(Object.entries(CLIENTS))(
  'calls of %s follow a lever, and return after its release',
  async (_, open) => {
    const registry = await localRegistry()
    await addServer(registry, says('old'))
    await addServer(registry, says('new'), { version: '1.1.0' })
    const call = await open(registry)
    const answers = async (count: number): Promise<string[]> => {
      const texts: string[] = []
      while (texts.length < count) texts.push(await (await call()).text())
      return texts.sort()
    }
    const target = { service: 'Web', version: '1.1.0', scope: 'node', reason: 'test', forMs: 60_000 } as const

    const out = registry.levers.pull({ kind: 'out-of-service', ...target })
    expect(await answers(2)).toEqual(['old', 'old'])
    registry.levers.release(out.id)
    expect(await answers(2)).toEqual(['new', 'new'])
    registry.levers.pull({ kind: 'shift', percent: 25, ...target })
    const shifted = (await answers(40)).filter((answer) => answer === 'new')
    expect(shifted.length).toBeOneOf([9, 10, 11])
  },
)
