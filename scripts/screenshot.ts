// Writes the screenshot of the README: the status page of five nodes that talk over TCP on this machine. It needs Chromium.
import { randomBytes } from 'node:crypto'
import { serveHttp } from '../src/http/index.ts'
import { createRegistry, type Registry } from '../src/index.ts'
import { launch } from '../test/page/browser/browser.ts'

const secret = randomBytes(32).toString('hex')
const start = (name: string, join: readonly string[]): Promise<Registry> =>
  createRegistry({ name, secret, listen: '127.0.0.1:0', join })

const hub = await start('ops-1', [])
const seeds = hub.nodes().flatMap(({ addresses }) => addresses)
const nodes = await Promise.all(['app-1', 'app-2', 'app-3', 'app-4'].map((name) => start(name, seeds)))
for (const [at, node] of nodes.entries()) {
  const offer = (name: string, version: string, port: number) =>
    node.register({ name, version, address: `10.0.0.${at + 1}:${port}` })
  offer('Billing', at < 3 ? '2.1.0' : '2.2.0', 4001)
  const orders = offer('Orders', '1.8.3', 4002)
  if (at === 0) orders.update({ state: 'draining' })
  if (at < 2) offer('Mail', '1.0.4', 4003)
  if (at === 3) offer('Search', '0.9.0', 4004).update({ state: 'unready' })
}

const browser = await launch()
try {
  const page = await browser.newPage({ viewport: { width: 1_100, height: 510 } })
  await page.goto((await serveHttp(hub, { port: 0 })).url)
  await page.getByText('11 instances').first().waitFor()
  await page.screenshot({ path: 'docs/page.png' })
} finally {
  await browser.close()
  await Promise.all([hub, ...nodes].map((node) => node.close()))
}
