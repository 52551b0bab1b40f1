import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { serveHttp } from '../../../src/http/index.ts'
import { makeFolder } from '../../console/fixtures.ts'
import { addServer, localRegistry, says } from '../../fetch/servers.ts'
import { freePort } from '../../free-port.ts'
import { isProgramMissing } from '../../programs.ts'

test('a real Prometheus finds an instance, reads its labels, and scrapes it', async ({ skip }) => {
  skip(isProgramMissing('prometheus', 'the test with Prometheus is skipped'))
  const registry = await localRegistry()
  const { requests, handle } = await addServer(registry, says('up 1\n'), { metadata: { team: 'a' } })
  const { url } = await serveHttp(registry, { port: 0 })
  const [folder, address] = [await makeFolder(), `127.0.0.1:${await freePort()}`]
  const job = {
    job_name: 'services',
    scrape_interval: '500ms',
    http_sd_configs: [{ url: `${url}/v1/sd/prometheus`, refresh_interval: '1s' }],
    relabel_configs: [{ action: 'labelmap', regex: '__meta_rollcall_(service|metadata_team)' }],
  }
  await writeFile(join(folder, 'prometheus.yml'), JSON.stringify({ scrape_configs: [job] }))
  const flags = [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=data',
    `--web.listen-address=${address}`,
  ]
  const prometheus = spawn('prometheus', flags, { cwd: folder, stdio: 'ignore' })
  await once(prometheus, 'spawn')
  onTestFinished(async () => {
    if (prometheus.kill('SIGKILL')) await once(prometheus, 'exit')
  })
  await expect.poll(() => requests[0]?.url, { timeout: 120_000 }).toBe('/metrics')
  expect(await (await fetch(`http://${address}/api/v1/targets`)).json()).toMatchObject({
    data: {
      activeTargets: [{ labels: { instance: handle.instance.address, service: 'Web', metadata_team: 'a' } }],
    },
  })
})
