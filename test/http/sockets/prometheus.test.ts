import { writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { Registry as PromRegistry } from 'prom-client'
import { expect, onTestFinished, test } from 'vitest'
import { serveHttp } from '../../../src/http/index.ts'
import { collectMetrics } from '../../../src/metrics/index.ts'
import { observer } from '../../cluster/scripted.ts'
import { makeFolder } from '../../console/fixtures.ts'
import { readPage, snippetsOf } from '../../docs/pages.ts'
import { addServer } from '../../fetch/servers.ts'
import { freePort } from '../../free-port.ts'
import { isProgramMissing } from '../../programs.ts'
import { startProgram } from './other-program.ts'

/** Starts a Prometheus with the documented recipe and alerts. Returns a function that reads its API. */
async function startPrometheus(api: string): Promise<(path: string) => Promise<unknown>> {
  const recipe = snippetsOf(readPage('docs/other-tools.md')).find(({ code }) =>
    code.startsWith('scrape_configs:'),
  )
  const configuration = [
    'global: { scrape_interval: 1s, evaluation_interval: 500ms }',
    `rule_files: [${JSON.stringify(resolve('examples/alerts.yaml'))}]`,
    recipe?.code.replace('http://127.0.0.1:7780', api),
  ]
  const [folder, address] = [await makeFolder(), `127.0.0.1:${await freePort()}`]
  await writeFile(join(folder, 'prometheus.yml'), configuration.join('\n'))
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
  const read = await startPrometheus((await serveHttp(registry, { port: 0 })).url)

  await expect.poll(() => read('labels'), { timeout: 120_000 }).toContain('state')
  expect(String(await read('labels'))).not.toContain('exported_')
  await expect
    .poll(() => read('alerts'))
    .toMatchObject({
      alerts: [{ state: 'firing', labels: { alertname: 'RollcallNoReadyInstance', service: 'Mail' } }],
    })
  expect(await read('targets')).toMatchObject({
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
