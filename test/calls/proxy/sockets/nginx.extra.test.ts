import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createFetch } from '../../../../src/calls/http/index.ts'
import { makeFolder } from '../../../console/fixtures.ts'
import { registerWeb } from '../../http/servers.ts'
import { freePort } from '../../../support/free-port.ts'
import { isProgramMissing } from '../../../support/programs.ts'
import { proxyTo } from './proxy-fixture.ts'

/** Serves `/files/docs/index.html`, and returns its origin. It refuses uploads, and does not wait for their end. */
async function startNginx(): Promise<string> {
  const [folder, port] = [await makeFolder(), await freePort()]
  await mkdir(join(folder, 'files/docs'), { recursive: true })
  await writeFile(join(folder, 'files/docs/index.html'), 'the page')
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  )
  await writeFile(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid pid; events {}
    http {
      access_log off; lingering_close off; client_max_body_size 1k; ${paths.join(' ')}
      server { listen 127.0.0.1:${port}; root "${folder}"; }
    }`,
  )
  const nginx = spawn('nginx', ['-p', folder, '-e', 'errors', '-c', 'nginx.conf'], { stdio: 'ignore' })
  const exited = once(nginx, 'exit')
  onTestFinished(async () => {
    nginx.kill('SIGKILL')
    await exited
  })
  const origin = `http://127.0.0.1:${port}`
  await expect.poll(async () => (await fetch(`${origin}/files/docs/`)).text()).toBe('the page')
  return origin
}

test.skipIf(isProgramMissing('nginx', 'skipping the test with nginx'))(
  'the redirects and the early answers of nginx reach a client of the proxy, and a caller',
  async () => {
    const routes = [{ service: 'Web', path: '/web', stripPath: true }]
    const { registry, proxy, outliers } = await proxyTo([], { routes })
    registerWeb(registry, { address: `${await startNginx()}/files` })
    const call = createFetch(registry)
    await call('service://Web/')
    for (const base of [`${proxy.url}/web`, 'http://web.rollcall']) {
      const page = await call(`${base}/docs`)
      expect([page.url, await page.text()]).toEqual([`${base}/docs/`, 'the page'])
      for (let upload = 0; upload < 10; upload++) {
        const response = await call(`${base}/docs/`, { method: 'POST', body: Buffer.alloc(3_000_000) })
        expect(await response.text()).toContain('413')
      }
    }
    expect(outliers()).toBe(0)
  },
)
