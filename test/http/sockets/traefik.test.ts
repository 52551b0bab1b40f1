import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { request } from 'undici'
import { expect, onTestFinished, test } from 'vitest'
import { serveHttp } from '../../../src/http/index.ts'
import { addServer, echoes, localRegistry, says } from '../../fetch/servers.ts'
import { freePort } from '../../free-port.ts'
import { firstMissing, mustSkip } from '../../programs.ts'

test('a real Traefik follows the instances, their weights and the paths of their addresses', async ({
  skip,
}) => {
  const why = firstMissing(['traefik']) && 'traefik is not installed (conda-forge package traefik)'
  skip(mustSkip('the test with Traefik is skipped', why))
  const registry = await localRegistry()
  const { handle } = await addServer(registry, echoes)
  handle.update({ address: `http://${handle.instance.address}/api` })
  await addServer(registry, says('heavy'), { weight: 4 })
  const { url } = await serveHttp(registry, { port: 0 })
  const address = `127.0.0.1:${await freePort()}`
  const flags = [
    '--global.checkNewVersion=false',
    `--entryPoints.web.address=${address}`,
    `--providers.http.endpoint=${url}/v1/sd/traefik?domain=test`,
    '--providers.http.pollInterval=100ms',
    '--providers.providersThrottleDuration=10ms',
  ]
  const traefik = spawn('traefik', flags, { stdio: 'ignore' })
  await once(traefik, 'spawn')
  onTestFinished(async () => {
    if (traefik.kill('SIGKILL')) await once(traefik, 'exit')
  })
  const call = async (): Promise<string> =>
    (await request(`http://${address}/x`, { headers: { host: 'web.test' } })).body.text()
  const answers = () => expect.poll(async () => (await Promise.all([1, 2, 3, 4, 5].map(call))).sort())
  await answers().toEqual(['GET /api/x', ...Array<string>(4).fill('heavy')])
  handle.update({ state: 'draining' })
  await answers().toEqual(Array(5).fill('heavy'))
})
