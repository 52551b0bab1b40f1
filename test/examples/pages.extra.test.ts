import { readFileSync } from 'node:fs'
import { buildSync } from 'esbuild'
import { expect, onTestFinished, test } from 'vitest'
import { launch, skipReason } from '../page/browser/browser.ts'

const ORIGIN = 'https://127.0.0.1:1'

/** The test answers all requests of the page, so none reaches the network. Without a script, its request fails. */
async function openPage(example: string, script?: string) {
  const browser = await launch()
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  const sockets: URL[] = []
  await page.routeWebSocket(/./, (socket) => void sockets.push(new URL(socket.url())))
  await page.route(`${ORIGIN}/**`, (route) => {
    if (!route.request().url().endsWith('.js'))
      return route.fulfill({ contentType: 'text/html', body: readFileSync(`examples/${example}/index.html`) })
    return script === undefined
      ? route.abort()
      : route.fulfill({ contentType: 'text/javascript', body: script })
  })
  await page.goto(`${ORIGIN}/?user=%20ada%20`)
  return { page, sockets }
}

test.skipIf(skipReason).each(['chat', 'presence'])(
  'the page of %s works over https, and trims its name',
  async (example) => {
    const stdin = { contents: "export * from 'rollcall/presence/browser'", resolveDir: 'examples' }
    const { outputFiles } = buildSync({ stdin, bundle: true, format: 'esm', write: false })
    const { sockets } = await openPage(example, outputFiles[0]!.text)
    await expect.poll(() => sockets[0]?.protocol).toBe('wss:')
    expect(sockets[0]?.searchParams.get('user')).toBe('ada')
  },
)

test.skipIf(skipReason).each(['chat', 'presence'])(
  'the page of %s says that its script did not load',
  async (example) => {
    const { page } = await openPage(example)
    await expect.poll(() => page.getByRole('status').textContent()).toContain('did not load')
  },
)
