import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { build, type Rolldown } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { launch, skipReason } from '../../http/browser/browser.ts'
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
    const input = join(site.folder, 'app.jsx')
    await writeFile(input, APP)
    const { output } = (await build({
      configFile: false,
      root: site.folder,
      logLevel: 'error',
      // Only the development build of React runs each effect twice in StrictMode.
      define: { 'process.env.NODE_ENV': '"development"' },
      build: { write: false, rolldownOptions: { input, output: { format: 'iife' } } },
    })) as Rolldown.RolldownOutput
    expect(
      output[0].moduleIds.filter((id) => /browser-external|rollcall\/dist\/(?!presence\/browser)/.test(id)),
    ).toEqual([])
    const browser = await launch()
    onTestFinished(() => browser.close())
    const errors: Error[] = []
    const page = (await browser.newPage()).on('pageerror', (error) => errors.push(error))
    await page.addScriptTag({ content: output[0].code })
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
