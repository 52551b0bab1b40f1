import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { createRegistry } from '../../src/index.ts'
import { serveProxy, type ProxyRoute } from '../../src/proxy/index.ts'
import { launch, skipReason } from '../http/browser/browser.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { Run } from './run.ts'

async function startServer(env: Record<string, string> = {}) {
  const run = new Run('chat/server.ts', [], { ROLLCALL_CLUSTER: CLUSTER, ...env })
  const [, name, url] = await run.line(/^(\S+) serves (\S+)$/)
  async function stop() {
    run.signal('SIGTERM')
    expect(await run.end()).toMatchObject({ signal: 'SIGTERM' })
    expect(run.lines).toHaveLength(1)
  }
  return { name: name!, url: url!, stop }
}

test.skipIf(skipReason)('in a rolling restart, the pages move on, and nobody sees a user leave', async () => {
  await using registry = await createRegistry({ cluster: CLUSTER })
  const routes = JSON.parse(readFileSync('examples/chat/routes.json', 'utf8')) as ProxyRoute[]
  const proxy = await serveProxy(registry, { host: '127.0.0.1', port: 0, routes })
  const start = () => startServer({ ROLLCALL_JOIN: registry.addresses[0]! })
  const old = [await start(), await start()]
  const browser = await launch()
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  await page.goto(`${proxy.url}/?user=ada`)
  await (await browser.newPage()).goto(`${proxy.url}/?user=grace`)
  const users = async () => (await page.locator('li').allTextContents()).sort()
  await expect.poll(users).toHaveLength(2)
  await page.evaluate(`{
    const list = document.querySelector('ul')
    globalThis.sizes = new Set()
    new MutationObserver(() => sizes.add(list.children.length)).observe(list, { childList: true })
  }`)

  const names: string[] = []
  for (const server of old) {
    names.push((await start()).name)
    await server.stop()
    await expect.poll(async () => (await users()).join()).not.toContain(server.name)
  }
  const isOnNewServer = (user: string) => names.some((name) => user.endsWith(` on ${name}`))
  await expect.poll(async () => (await users()).map(isOnNewServer)).toEqual([true, true])
  expect(await page.getByRole('status').textContent()).toBe('Connected')
  expect(await page.evaluate('[...sizes]')).toEqual([2])
  await browser.close()
})

test('with 1,000 idle pages, the server stops within 3 s, and each gets a close frame', async () => {
  const { url, stop } = await startServer()
  const codes: Promise<unknown[]>[] = []
  for (let batch = 0; batch < 10; batch++) {
    const pages = Array.from({ length: 100 }, (_, at) => new WebSocket(`${url}/?user=${batch}-${at}`))
    codes.push(...pages.map((page) => once(page, 'close')))
    await Promise.all(pages.map((page) => once(page, 'open')))
  }
  const elapsedMs = startStopwatch()
  await stop()
  expect(elapsedMs()).toBeLessThan(3_000)
  expect(new Set((await Promise.all(codes)).map(([code]) => code))).toEqual(new Set([1001]))
})
