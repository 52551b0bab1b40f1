import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import type { CDPSession, Page } from 'playwright-core'
import { publish } from '../record/publish.ts'
import { launch } from '../../test/page/browser/browser.ts'
import { quantile } from '../cluster/report.ts'
import { formatTime, markdownTable } from '../markdown.ts'

/** The status page in Chromium: its traffic, its speed with many instances, and how soon it notices that its node is gone. */

/** 1 % of the 101 MB that a page needs which reads all instances after each change. */
const MAX_BYTES = 1_010_000
const CHANGES = 30
const MAX_LIVE_MS = 5_000
const MAX_KEY_MS = 50
const MAX_ELEMENTS = 2_000

interface Scene {
  readonly page: Page
  readonly session: CDPSession
  readonly server: ChildProcess
  readonly rowsMs: number
}

const browser = await launch()
const failures: string[] = []
const check = (isMet: boolean, failure: string): void => {
  if (!isMet) failures.push(failure)
}

async function withPage(
  instances: number,
  services: number,
  hash: string,
  measure: (scene: Scene) => Promise<void>,
): Promise<void> {
  const server = fork(new URL('./server.ts', import.meta.url), [String(instances), String(services)])
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } })
  try {
    const [url] = (await once(server, 'message')) as [string]
    const session = await page.context().newCDPSession(page)
    await page.addInitScript(`new MutationObserver(() => {
      if (document.querySelector('[role=cell]')) globalThis.rowsMs ??= performance.now()
    }).observe(document, { childList: true, subtree: true })`)
    await page.goto(url + hash)
    await page.getByRole('cell').first().waitFor()
    await measure({ page, session, server, rowsMs: await page.evaluate<number>('rowsMs') })
  } finally {
    server.kill('SIGKILL')
    await page.close()
  }
}

async function measureTraffic({ page, session, server }: Scene): Promise<void> {
  let bytes = 0
  await session.send('Network.enable')
  session.on('Network.dataReceived', ({ dataLength }) => (bytes += dataLength))
  await page.reload()
  await page.getByRole('cell').first().waitFor()
  const first = bytes
  for (let change = 0; change < CHANGES; change++) {
    server.send('change')
    await setTimeout(500)
  }
  await page.getByText(`${(5_000 - CHANGES).toLocaleString('en')} of 5,000`).waitFor()
  const later = bytes - first
  publish(
    'page traffic',
    `5,000 instances: ${(first / 1e6).toFixed(1)} MB to open the page, then ${(later / 1e3).toFixed(0)} kB in 15 s with two changes a second.`,
  )
  check(later > 0 && later <= MAX_BYTES, `the page received ${later} bytes`)
}

async function measureLive({ page, server }: Scene, signal: NodeJS.Signals): Promise<void> {
  await page.getByText('Live', { exact: true }).waitFor()
  // The worst moment: the page has just received data.
  const before = await page.locator('.counts').textContent()
  server.send('change')
  while ((await page.locator('.counts').textContent()) === before) await setTimeout(10)
  const startedAt = performance.now()
  server.kill(signal)
  while ((await page.locator('#status').textContent()) === 'Live') await setTimeout(10)
  const ms = performance.now() - startedAt
  console.log(`after ${signal}, the page says "Live" for ${formatTime(ms)}`)
  check(ms <= MAX_LIVE_MS, `the page said "Live" for ${formatTime(ms)} after ${signal}`)
  server.kill('SIGCONT')
}

/** Each time is from the key to the end of the next frame. The CPU time does not count the time in which other processes run. */
async function measureKeys({ page, session, rowsMs }: Scene, title: string): Promise<string[]> {
  const elements = await page.locator('*').count()
  await session.send('Performance.enable', { timeDomain: 'threadTicks' })
  const cpuMs = async (): Promise<number> =>
    1_000 *
    ((await session.send('Performance.getMetrics')).metrics.find(({ name }) => name === 'TaskDuration')
      ?.value ?? NaN)
  await page.getByLabel('Filter').focus()
  await page.evaluate(`addEventListener('keydown', ({ timeStamp }) => {
    globalThis.keyMs = new Promise((resolve) => requestAnimationFrame(() => setTimeout(() => resolve(performance.now() - timeStamp))))
  })`)
  const [times, cpuTimes]: [number[], number[]] = [[], []]
  const press = async (key: string): Promise<void> => {
    const before = await cpuMs()
    await page.keyboard.press(key)
    times.push(await page.evaluate<number>('keyMs'))
    cpuTimes.push((await cpuMs()) - before)
  }
  const address = '10.0.7.77:'
  for (const key of address) await press(key)
  check((await page.getByRole('row').count()) === 2, `${title}: the filter did not find exactly one row`)
  for (const _ of address) await press('Backspace')
  check(elements <= MAX_ELEMENTS, `${title}: ${elements} elements`)
  const mostMs = Math.max(...times)
  check(mostMs <= MAX_KEY_MS, `${title}: a key needs ${formatTime(mostMs)}`)
  const spread = (values: number[]): string =>
    [0.5, 1].map((share) => formatTime(quantile(values, share))).join(' / ')
  return [title, String(elements), formatTime(rowsMs), spread(times), spread(cpuTimes)]
}

await withPage(5_000, 500, '', async (scene) => {
  await measureTraffic(scene)
  await measureLive(scene, 'SIGSTOP')
  await measureLive(scene, 'SIGKILL')
})
const rows: string[][] = []
for (const [title, services, hash] of [
  ['1,000 services', 1_000, ''],
  ['10,000 services', 10_000, ''],
  ['one service, its view', 1, '#/services/service-0'],
] as const) {
  await withPage(10_000, services, hash, async (scene) => void rows.push(await measureKeys(scene, title)))
}
await browser.close()
publish(
  'page',
  markdownTable(
    ['10,000 instances in', 'elements', 'first rows', 'key, median / max', 'its CPU, median / max'],
    rows,
  ),
)
if (failures.length > 0) throw new Error(failures.join('\n'))
