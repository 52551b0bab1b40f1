import { expect, test } from 'vitest'
import { createFetch } from '../../../src/fetch/index.ts'
import { addServer, localRegistry, says } from '../servers.ts'

test('calls follow a lever, and return to the instance after its release', async () => {
  const registry = await localRegistry()
  await addServer(registry, says('old'))
  await addServer(registry, says('new'), { version: '1.1.0' })
  const fetch = createFetch(registry)
  const answers = async (count: number): Promise<string[]> => {
    const texts: string[] = []
    while (texts.length < count) texts.push(await (await fetch('service://Web/')).text())
    return texts.sort()
  }
  const target = { service: 'Web', version: '1.1.0', scope: 'node', reason: 'test', forMs: 60_000 } as const

  const out = registry.levers.pull({ kind: 'out-of-service', ...target })
  expect(await answers(2)).toEqual(['old', 'old'])
  registry.levers.release(out.id)
  expect(await answers(2)).toEqual(['new', 'new'])
  registry.levers.pull({ kind: 'shift', percent: 25, ...target })
  expect(await answers(4)).toEqual(['new', 'old', 'old', 'old'])
})
