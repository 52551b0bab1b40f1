import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { build, type Rolldown } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { launch, skipReason } from '../../page/browser/browser.ts'
import { mustSkip } from '../../support/programs.ts'
import { createSite, type Server } from './site.ts'

/** Each row is memoized, so it shows only what comes as a new object. */
const APP = `import { memo, StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { usePresence } from './use-presence.js'

const Row = memo(({ id, user }) => <li>{id} {user.metas.length} {user.name} {user.metas[0].status}</li>)
function Room({ url, status }) {
  const { isLive, rooms, forget } = usePresence(url, status)
  window.forget = forget
  const users = Object.entries(rooms.room ?? {}).sort()
  return <ul>{isLive ? users.map(([id, user]) => <Row key={id} id={id} user={user} />) : <li>lost</li>}</ul>
}
const root = createRoot(document.body.appendChild(document.createElement('div')))
window.render = (url, status) => root.render(<StrictMode>{url && <Room url={url} status={status} />}</StrictMode>)
`

async function bundle(folder: string, code: string) {
  const input = join(folder, 'app.jsx')
  await writeFile(input, code)
  const { output } = (await build({
    configFile: false,
    root: folder,
    logLevel: 'error',
    // Only the development build of React runs each effect twice in StrictMode.
    define: { 'process.env.NODE_ENV': '"development"' },
    build: { write: false, rolldownOptions: { input, output: { format: 'iife' } } },
  })) as Rolldown.RolldownOutput
  expect(
    output[0].moduleIds.filter((id) => /browser-external|rollcall\/dist\/(?!presence\/browser)/.test(id)),
  ).toEqual([])
  return output[0].code
}

test.skipIf(skipReason !== undefined)(
  'the page of the guide stays true, and keeps its user away, while its server is killed, hangs and is replaced',
  async () => {
    const site = await createSite()
    const other = await site.start([])
    let server = await site.start([other])
    const { port } = server
    const enter = ({ port: at }: Server, user: string) => {
      const socket = new WebSocket(`ws://127.0.0.1:${at}/${user}`).on('error', () => undefined)
      onTestFinished(() => socket.terminate())
      return socket
    }
    const script = await bundle(site.folder, APP)
    const browser = await launch()
    onTestFinished(() => browser.close())
    const errors: Error[] = []
    const page = (await browser.newPage()).on('pageerror', (error) => errors.push(error))
    await page.addScriptTag({ content: script })
    const expectRows = (...rows: string[]) =>
      expect
        .poll(async () =>
          (await page.locator('li').allTextContents()).map((row) => row.trim().replace(/ +/g, ' ')),
        )
        .toEqual(rows)

    await page.evaluate(`render('ws://127.0.0.1:${port}/ada')`)
    await expectRows('ada 1')
    const [tab, linus] = ['grace', 'linus', 'grace'].map((user) => enter(other, user))
    await expectRows('ada 1', 'grace 2', 'linus 1')
    tab.close()
    await expectRows('ada 1', 'grace 1', 'linus 1')

    await page.evaluate(`render('ws://127.0.0.1:${port}/ada', 'away')`)
    await expectRows('ada 1 away', 'grace 1', 'linus 1')

    await server.end('SIGKILL')
    await expectRows('lost')
    server = await site.start([other], { port, name: 'new' })
    await expectRows('ada 1 new away', 'grace 1 new', 'linus 1 new')

    server.child.kill('SIGSTOP')
    await expectRows('lost')
    linus.close()
    await server.end('SIGKILL')
    await site.start([other], { port, name: 'third' })
    await expectRows('ada 1 third away', 'grace 1 third')

    await page.evaluate(`render('ws://127.0.0.1:${other.port}/bob', 'away')`)
    await expectRows('bob 1 away', 'grace 1')
    await page.evaluate(`forget('room')`)
    await expectRows()
    expect(errors).toEqual([])
  },
)

/** Its URL and its status are new objects in each render. */
const IN_PLACE = `import { StrictMode, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { usePresence } from './use-presence.js'

function Room() {
  const [[kind, room], choose] = useState(['nothing'])
  window.choose = choose
  const url = () => new URL('ws://' + location.host + '/' + room)
  const { isLive, rooms, lastClose } = usePresence({ function: url, object: url() }[kind], { text: 'away' }, kind === 'function' && room)
  return <p>{isLive ? Object.keys(rooms) : JSON.stringify(lastClose)}</p>
}
createRoot(document.body.appendChild(document.createElement('div'))).render(<StrictMode><Room /></StrictMode>)
`

/** The headless shell has no back/forward cache. */
const CHROMIUM = '/usr/bin/chromium'
const missingChromium = existsSync(CHROMIUM)
  ? undefined
  : 'Chromium is not installed (Debian package chromium)'

test.skipIf(mustSkip('the back/forward cache', missingChromium))(
  'the hook has one connection, none while its page is cached, and says why it was refused',
  async () => {
    const script = await bundle((await createSite()).folder, IN_PLACE)
    const server = createServer(({ url }, response) => {
      if (url === '/app.js') response.end(script)
      else
        response
          .setHeader('content-type', 'text/html')
          .end(url === '/' ? '<body><script src="app.js"></script>' : 'signed out')
    })
    const log: string[] = []
    const verifyClient = ({ req }: { req: { url?: string } }) => req.url !== '/unauthorized'
    const sockets = new WebSocketServer({ server, verifyClient }).on('connection', (socket, { url }) => {
      if (url === '/expired') socket.close(4001, 'token expired')
      else
        socket
          .on('message', () => log.push(url!))
          .send(JSON.stringify({ topic: url, event: 'presence_state', payload: {} }))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
    // Playwright turns the cache off.
    const browser = await launch({
      executablePath: CHROMIUM,
      ignoreDefaultArgs: ['--disable-back-forward-cache'],
    })
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    const choose = async (kind: string, room: string, text: string) => {
      await page.waitForFunction('window.choose')
      await page.evaluate(`choose(['${kind}', '${room}'])`)
      await expect.poll(() => page.textContent('p')).toBe(text)
    }

    await choose('function', 'expired', '{"code":4001,"reason":"token expired"}')
    await choose('function', 'unauthorized', '{"code":1006,"reason":""}')
    for (const [kind, room] of [
      ['object', 'a'],
      ['object', 'b'],
      ['function', 'c'],
      ['function', 'd'],
    ]) {
      await choose(kind, room, `/${room}`)
      await expect.poll(() => log).toEqual([`/${room}`, `/${room}`])
      log.length = 0
    }

    await page.evaluate(`location.assign('/out')`)
    await expect.poll(() => sockets.clients.size).toBe(0)
    await page.waitForURL('**/out')
    // A page that is loaded anew has no URL. So only the cached one can connect.
    await page.evaluate('history.back()')
    await expect.poll(() => [sockets.clients.size, log]).toEqual([1, ['/d', '/d']])
  },
)
