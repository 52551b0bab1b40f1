import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { createFetch } from '../../../../src/calls/http/index.ts'
import { defineService } from '../../../../src/index.ts'
import { createClient } from '../../../../src/service/index.ts'
import { keptLog } from '../../../support/kept-log.ts'
import { addServer, localRegistry, REFUSING, registerWeb, says } from '../servers.ts'

const [One, Two] = ['1.4.0', '2.0.0'].map((version) => defineService({ name: 'Web', version }))

test('a release that fails every call gets only a few', async () => {
  const registry = await localRegistry({ logger: keptLog().logger })
  for (let at = 0; at < 4; at++) await addServer(registry, says('old'))
  const broken = await addServer(registry, says('new', 500), { version: '1.0.1' })
  const web = createClient(registry, One)
  for (let at = 0; at < 100; at++) await (await web('/')).text()
  expect(broken.requests).toHaveLength(5)
})

test('a definition calls its own major version, and so does the URL of its response', async () => {
  const registry = await localRegistry()
  await addServer(registry, says('one'), { version: '1.0.0' })
  await addServer(registry, says('two'), { version: '2.0.0' })
  const call = createFetch(registry)
  const responses = [await call(One, '/'), await call(Two, '/')]
  for (const { url } of responses.slice()) responses.push(await call(url))
  expect(await Promise.all(responses.map((each) => each.text()))).toEqual(['one', 'two', 'one', 'two'])
  expect(await (await call(One, '/', { requirement: '*' })).text()).toBe('two')
})

test('a client refuses the option version', async () => {
  const web = createClient(await localRegistry(), One)
  await expect(web('/', { version: '2.0.0' })).rejects.toThrow(/version is "2.0.0".*requirement/)
})

test('no field of a failed call has the password of the address', async () => {
  const registry = await localRegistry()
  const { instance } = registerWeb(registry, { address: `http://app:hunter2@${REFUSING}` })
  const error = await createFetch(registry)('service://Web/').catch((error: unknown) => error)
  expect(inspect(error, { depth: null, showHidden: true })).not.toContain('hunter2')
  expect(error).toHaveProperty('attempts.0.instance', { ...instance, address: `http://app:***@${REFUSING}` })
  expect(registry.lookupAll('Web')[0].address).toContain('hunter2')
})
