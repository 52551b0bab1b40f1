import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Registry as PromRegistry } from 'prom-client'
import { expect, onTestFinished, test } from 'vitest'
import { httpHandler, serveHttp } from '../../../src/http/index.ts'
import { collectMetrics } from '../../../src/metrics/index.ts'
import { observer } from '../../cluster/scripted.ts'
import type { Ready } from '../../cli/sidecar.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { COMMAND, start } from '../../console/processes.ts'
import { fileWith } from '../../node/settings/files.ts'
import { makeFolder } from '../../console/fixtures.ts'
import { readPage, snippetsOf } from '../../docs/pages.ts'
import { addServer } from '../../calls/http/servers.ts'
import { freePort } from '../../support/free-port.ts'
import { isProgramMissing } from '../../support/programs.ts'
import { startRegistry } from '../../transports/libp2p/dialling/started-registries.ts'
import { startProgram } from './other-program.ts'

const READ_TOKEN = 'read-me'

/** Starts a Prometheus with the documented recipe and alerts. Returns a function that reads its API. */
async function startPrometheus(
  api: string,
  nodes: readonly string[],
): Promise<(path: string) => Promise<unknown>> {
  const recipe = snippetsOf(readPage('docs/other-tools.md')).find(({ code }) =>
    code.startsWith('scrape_configs:'),
  )
  const configuration = [
    'global: { scrape_interval: 1s, evaluation_interval: 500ms }',
    'rule_files: [alerts.yaml]',
    recipe?.code
      .replace('http://127.0.0.1:7780', api)
      .replace('/etc/prometheus/rollcall-read-token', 'read-token')
      .replace('refresh_interval: 10s', 'refresh_interval: 1s')
      .replace(/targets: \[.*?\]/, `targets: ${JSON.stringify(nodes)}`),
  ]
  const [folder, address] = [await makeFolder(), `127.0.0.1:${await freePort()}`]
  await writeFile(join(folder, 'prometheus.yml'), configuration.join('\n'))
  await writeFile(join(folder, 'read-token'), `${READ_TOKEN}\n`)
  // The test with promtool covers the waiting times.
  const rules = await readFile('examples/alerts.yaml', 'utf8')
  await writeFile(join(folder, 'alerts.yaml'), rules.replaceAll(/^ +for: .*$/gm, ''))
  const flags = [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=data',
    `--web.listen-address=${address}`,
  ]
  await startProgram('prometheus', flags, folder)
  return async (path) =>
    ((await (await fetch(`http://${address}/api/v1/${path}`)).json()) as { data: unknown }).data
}

test('a real Prometheus with the documented recipe scrapes an instance, and the alert names the service that is down', async ({
  skip,
}) => {
  skip(isProgramMissing('prometheus', 'the test with Prometheus is skipped'))
  const { registry, clock } = await observer()
  onTestFinished(() => registry.close())
  const register = new PromRegistry()
  collectMetrics(registry, { register })
  const { handle } = await addServer(
    registry,
    async (_, response) =>
      response.setHeader('Content-Type', register.contentType).end(await register.metrics()),
    { zone: 'north', metadata: { team: 'a' } },
  )
  registry.register({ name: 'Mail', version: '1.0.0' }).unregister()
  await clock.advance(61_000)
  const node = await serveHttp(registry, { port: 0, readToken: READ_TOKEN, metrics: register })
  const read = await startPrometheus((await serveHttp(registry, { port: 0 })).url, [`127.0.0.1:${node.port}`])

  await expect.poll(() => read('labels'), { timeout: 120_000 }).toContain('state')
  expect(String(await read('labels'))).not.toContain('exported_')
  await expect
    .poll(() => read('alerts'))
    .toMatchObject({
      alerts: [{ state: 'firing', labels: { alertname: 'RollcallNoReadyInstance', service: 'Mail' } }],
    })
  expect(await read('targets?scrapePool=services')).toMatchObject({
    activeTargets: [
      {
        labels: {
          instance: handle.instance.address,
          target_service: 'Web',
          target_version: '1.0.0',
          target_zone: 'north',
        },
        discoveredLabels: { __meta_rollcall_metadata_team: 'a' },
      },
    ],
  })
})

test('a real Prometheus keeps its targets while the node of its feed restarts and joins', async ({
  skip,
}) => {
  skip(isProgramMissing('prometheus', 'the test with Prometheus is skipped'))
  const owner = await startRegistry({})
  let feed = httpHandler(owner, { allowAnyone: true })
  const { handle, requests } = await addServer(owner, (request, response) => feed(request, response))
  const read = await startPrometheus(`http://${handle.instance.address}`, [])
  const targets = async () =>
    ((await read('targets?scrapePool=services')) as { activeTargets: unknown[] }).activeTargets.length
  await expect.poll(targets, { timeout: 120_000 }).toBe(1)

  let seeds = ['127.0.0.1:1']
  feed = httpHandler(await startRegistry({ join: () => seeds }), { allowAnyone: true })
  requests.length = 0
  // Prometheus applies a new list within 5 s.
  await expect.poll(() => requests.filter(({ url }) => url!.startsWith('/v1/sd')).length).toBeGreaterThan(7)
  expect(await targets()).toBe(1)
  owner.register({ name: 'Mail', version: '1.0.0', address: '127.0.0.1:1' })
  seeds = [...owner.addresses]
  await expect.poll(targets).toBe(2)
})

test('with the recipe, alerts fire for a node with a wrong secret, and for one that is killed', async ({
  skip,
}) => {
  skip(isProgramMissing('prometheus', 'the test with Prometheus is skipped'))
  const startAgent = async (secret: string, ...more: string[]) => {
    const flags = ['--json', '--http-port', '0', '--cluster', CLUSTER, '--secret-file', fileWith(secret)]
    const { out, child } = start(process.execPath, [...COMMAND, 'agent', ...flags, ...more])
    await expect.poll(out).toContain('\n')
    return { ...(JSON.parse(out()) as Ready), child }
  }
  const seed = await startAgent('a'.repeat(32))
  const stranger = await startAgent('b'.repeat(32), '--join', seed.addresses.join())
  const instance = new URL(stranger.url).host
  const read = await startPrometheus(seed.url, [instance])
  const fires = (alertname: string) =>
    expect
      .poll(() => read(`query?query=ALERTS{alertname="${alertname}"}`), { timeout: 120_000 })
      .toMatchObject({ result: [{ metric: { alertstate: 'firing', instance } }] })
  await fires('RollcallNodeAlone')
  stranger.child.kill('SIGKILL')
  await fires('RollcallNodeDown')
})
