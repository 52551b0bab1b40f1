import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { request } from 'undici'
import { expect, test } from 'vitest'
import { serveHttp } from '../../../src/http/index.ts'
import type { Registry } from '../../../src/index.ts'
import { makeFolder } from '../../console/fixtures.ts'
import { readPage } from '../../docs/pages.ts'
import { addServer, echoes, localRegistry, says } from '../../calls/http/servers.ts'
import { freePort } from '../../support/free-port.ts'
import { firstMissing, mustSkip } from '../../support/programs.ts'
import { startProgram } from './other-program.ts'

/** Starts a Traefik that polls the registry. Returns a function that calls it, and resolves with status and body. */
async function startTraefik(
  registry: Registry,
  skip: (condition: boolean) => void,
  query: string,
  ownFlags: readonly string[] = [],
): Promise<(host: string, path: string) => Promise<string>> {
  const why = firstMissing(['traefik']) && 'traefik is not installed (conda-forge package traefik)'
  skip(mustSkip('a test with Traefik is skipped', why))
  const { url } = await serveHttp(registry, { port: 0 })
  const address = `127.0.0.1:${await freePort()}`
  await startProgram('traefik', [
    '--global.checkNewVersion=false',
    `--entryPoints.web.address=${address}`,
    `--providers.http.endpoint=${url}/v1/sd/traefik?${query}`,
    '--providers.http.pollInterval=100ms',
    '--providers.providersThrottleDuration=10ms',
    ...ownFlags,
  ])
  return async (host, path) => {
    const { statusCode, body } = await request(`http://${address}${path}`, { headers: { host } })
    return `${statusCode} ${await body.text()}`
  }
}

test('a real Traefik follows the instances, their weights and the paths of their addresses', async ({
  skip,
}) => {
  const registry = await localRegistry()
  const { handle } = await addServer(registry, echoes)
  handle.update({ address: `http://${handle.instance.address}/api` })
  await addServer(registry, says('heavy'), { weight: 4 })
  const call = await startTraefik(registry, skip, 'domain=test')
  const answers = () =>
    expect.poll(async () => (await Promise.all([1, 2, 3, 4, 5].map(() => call('web.test', '/x')))).sort())
  await answers().toEqual(['200 GET /api/x', ...Array<string>(4).fill('200 heavy')])
  handle.update({ state: 'draining' })
  await answers().toEqual(Array(5).fill('200 heavy'))
})

test('a real Traefik answers 503 for a service without a ready instance, and asks no other service', async ({
  skip,
}) => {
  const registry = await localRegistry()
  await addServer(registry, says('web'))
  const { handle } = await addServer(registry, says('billing'), { name: 'Billing' })
  const routers = {
    billing: { rule: 'PathPrefix(`/billing`)', service: 'Billing@http' },
    orders: { rule: 'PathPrefix(`/orders`)', service: 'Orders@http' },
    rest: { rule: 'PathPrefix(`/`)', service: 'Web@http' },
  }
  // JSON is YAML.
  const file = join(await makeFolder(), 'routers.yml')
  await writeFile(file, JSON.stringify({ http: { routers } }))
  const call = await startTraefik(registry, skip, 'domain=test&keep=Orders', [
    `--providers.file.filename=${file}`,
  ])
  const bothRoutersGive = (answer: unknown) =>
    expect
      .poll(() => Promise.all([call('shop', '/billing/pay'), call('billing.test', '/pay')]))
      .toEqual([answer, answer])
  const unavailable: unknown = expect.stringMatching(/^503 /)

  await bothRoutersGive('200 billing')
  expect([await call('shop', '/'), await call('shop', '/orders')]).toEqual(['200 web', unavailable])
  handle.update({ state: 'unready' })
  await bothRoutersGive(unavailable)
  handle.update({ state: 'ready' })
  await bothRoutersGive('200 billing')
  handle.unregister()
  await bothRoutersGive(unavailable)
})

test('with the query of the manual, a real Traefik calls one major version, and counts each worker on a shared port', async ({
  skip,
}) => {
  const registry = await localRegistry()
  const billing = (version: string) => ({ name: 'Billing', version })
  await addServer(registry, says('old'), billing('1.9.0'))
  await addServer(registry, says('single'), billing('2.0.0'))
  const { handle } = await addServer(registry, says('shared'), billing('2.1.0'))
  registry.register({ ...billing('2.1.0'), address: handle.instance.address })
  const [, query] = /endpoint: \S+\?(\S+)/.exec(readPage('docs/other-tools.md').text) ?? []
  const call = await startTraefik(registry, skip, `${query}&domain=test`)
  await expect
    .poll(async () => (await Promise.all(Array.from({ length: 6 }, () => call('billing.test', '/')))).sort())
    .toEqual([...Array<string>(4).fill('200 shared'), '200 single', '200 single'])
})
