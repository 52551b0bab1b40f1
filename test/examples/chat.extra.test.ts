import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { createRegistry } from '../../src/index.ts'
import type { PresenceState } from '../../src/presence/index.ts'
import { serveProxy, type ProxyRoute } from '../../src/calls/proxy/index.ts'
import { launch, skipReason } from '../page/browser/browser.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { Run } from './run.ts'

const GAP = 'Some messages may be missing'

async function startServer(env: Record<string, string> = {}) {
  const run = new Run('chat/server.ts', [], { ROLLCALL_CLUSTER: CLUSTER, ...env })
  const [, name, url] = await run.line(/^(\S+) serves (\S+)$/)
  async function stop() {
    run.signal('SIGTERM')
    expect(await run.end()).toMatchObject({ signal: 'SIGTERM' })
    expect(run.lines).toHaveLength(1)
  }
  return { name: name!, url: url!, stop, run }
}

/** Two servers behind the proxy. */
async function startChat() {
  const registry = await createRegistry({ cluster: CLUSTER })
  onTestFinished(() => registry.close())
  const routes = JSON.parse(readFileSync('examples/chat/routes.json', 'utf8')) as ProxyRoute[]
  const proxy = await serveProxy(registry, { host: '127.0.0.1', port: 0, routes })
  const start = (env = {}) => startServer({ ROLLCALL_JOIN: registry.addresses[0]!, ...env })
  return { registry, proxy, start, servers: await Promise.all([start(), start()]) }
}

type ToPage =
  | { event: 'message'; payload: { from?: string; to?: string; text: string; at: number } }
  | { event: 'presence_state'; payload: PresenceState }
  | { event: 'presence_diff'; payload: { joins: PresenceState } }

/** A page without a browser. `log` has its messages. */
async function openTab(url: string, user: string) {
  const socket = new WebSocket(`${url}/?user=${user}`)
  onTestFinished(() => socket.terminate())
  const log: string[] = []
  const refs = new Set<string>()
  const refsOf = (users: PresenceState) =>
    Object.values(users).flatMap(({ metas }) => metas.map((meta) => meta.phx_ref))
  socket.on('message', (data: Buffer) => {
    const { event, payload } = JSON.parse(data.toString()) as ToPage
    if (event === 'message')
      log.push(payload.from ? `${payload.from} to ${payload.to ?? 'all'}: ${payload.text}` : payload.text)
    if (event === 'presence_state') for (const ref of refsOf(payload)) refs.add(ref)
    if (event === 'presence_diff') for (const ref of refsOf(payload.joins)) refs.add(ref)
  })
  await once(socket, 'open')
  return {
    socket,
    log,
    say: (message: unknown) => socket.send(JSON.stringify(message)),
    /** The numbers that a user has written to the room. */
    numbersOf: (author: string) =>
      log.filter((line) => line.startsWith(`${author} to all: `)).map((line) => Number(line.split(': ')[1])),
    /** Waits until its server has learnt of so many tabs. */
    seesTabs: (count: number) => expect.poll(() => refs.size).toBe(count),
    gets: (line: string) => expect.poll(() => log).toContain(line),
  }
}

async function openPage(url: string, user: string): Promise<Page> {
  const browser = await launch()
  onTestFinished(() => browser.close())
  const page = await browser.newPage({ locale: 'en-GB', timezoneId: 'UTC' })
  await page.goto(`${url}/?user=${user}`)
  await page.getByText('Connected').waitFor()
  return page
}

async function write(page: Page, text: string, to = ''): Promise<void> {
  await page.getByLabel('To', { exact: true }).fill(to)
  await page.getByLabel('Message', { exact: true }).fill(text)
  await page.getByRole('button', { name: 'Send' }).click()
}

/** The lines of the log, without their times. */
const linesOf = async (page: Page): Promise<string[]> =>
  (await page.getByRole('log').locator('p').allTextContents()).map((line) =>
    line.replace(/^[\d:]+(\s[AP]M)? /, ''),
  )

test.skipIf(skipReason)('in a rolling restart, the pages move on, and nobody sees a user leave', async () => {
  const { proxy, start, servers: old } = await startChat()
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
  const { url, stop, run } = await startServer()
  const codes: Promise<unknown[]>[] = []
  for (let batch = 0; batch < 10; batch++) {
    const pages = Array.from({ length: 100 }, (_, at) => new WebSocket(`${url}/?user=${batch}-${at}`))
    codes.push(...pages.map((page) => once(page, 'close')))
    await Promise.all(pages.map((page) => once(page, 'open')))
  }
  const elapsedMs = startStopwatch()
  const [stopMs] = await Promise.all([run.exit().then(elapsedMs), stop()])
  expect(stopMs).toBeLessThan(3_000)
  expect(new Set((await Promise.all(codes)).map(([code]) => code))).toEqual(new Set([1001]))
})

test('each tab gets the messages of the room and of its user, once and in order', async () => {
  const [one, two] = (await startChat()).servers
  const tabs = await Promise.all([
    openTab(one.url, 'ada'),
    openTab(two.url, 'ada'),
    openTab(one.url, 'grace'),
    openTab(two.url, 'grace'),
    openTab(two.url, 'grace'),
    openTab(one.url, 'eve'),
    openTab(two.url, 'eve'),
  ])
  const [ada] = tabs
  await ada.seesTabs(tabs.length)
  const texts = Array.from({ length: 50 }, (_, at) => `grüße ${at}`)
  ada.say({ to: 'grace', text: 'psst', from: 'eve' })
  for (const text of texts) ada.say({ text })
  const ofRoom = texts.map((text) => `ada to all: ${text}`)
  const all = ['ada to grace: psst', ...ofRoom]
  await expect.poll(() => tabs.map(({ log }) => log)).toEqual([all, all, all, all, all, ofRoom, ofRoom])

  ada.say({ to: 'constructor', text: 'hello' })
  await ada.gets('constructor is not here: hello')
  await Promise.all([one.stop(), two.stop()])
})

test('a malformed message closes only its own socket', async () => {
  const { url } = await startServer()
  const ada = await openTab(url, 'ada')
  for (const json of ['{', 'null', '{"text":7}', '{"text":"a","to":["ada"]}', '{"text":"a","id":{}}']) {
    const { socket } = await openTab(url, 'eve')
    socket.send(json)
    expect((await once(socket, 'close'))[0], json).toBe(1008)
  }
  ada.say({ text: 'still here' })
  await expect.poll(() => ada.log).toEqual(['ada to all: still here'])
})

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => from + at)

test('three servers deliver a burst of 20,000 messages from each, whole and in order', async () => {
  const { servers, start } = await startChat()
  const users = ['ada', 'grace', 'eve']
  const all = [...servers, await start()]
  const tabs = await Promise.all(all.map(({ url }, at) => openTab(url, users[at]!)))
  const numbers = range(0, 20_000)
  for (const number of numbers) for (const tab of tabs) tab.say({ text: String(number) })
  await expect
    .poll(() => tabs.map(({ log }) => log.length), { timeout: 120_000 })
    .toEqual([60_000, 60_000, 60_000])
  for (const tab of tabs) for (const user of users) expect(tab.numbersOf(user)).toEqual(numbers)
  await Promise.all(all.map(({ stop }) => stop()))
})

/** A user who stays at one server, and keeps writing numbers. */
interface Seat {
  readonly server: Awaited<ReturnType<typeof startServer>>
  readonly user: string
  readonly tab: Awaited<ReturnType<typeof openTab>>
  /** The next number of each earlier user, at the time when this one came. */
  readonly since: ReadonlyMap<string, number>
  said: number
}

test('a rolling restart loses no message between running servers', async () => {
  const { servers, start } = await startChat()
  const seats: Seat[] = []
  async function sit(server: Seat['server'], user: string): Promise<Seat> {
    const tab = await openTab(server.url, user)
    const since = new Map(seats.map((seat) => [seat.user, seat.said]))
    return { server, user, tab, since, said: 0 }
  }
  const running = () => seats.filter(({ tab }) => tab.socket.readyState === WebSocket.OPEN)
  const talk = setInterval(() => {
    for (const seat of running()) seat.tab.say({ text: String(seat.said++) })
  }, 5)
  onTestFinished(() => clearInterval(talk))
  /** Waits until each running server has delivered all that the authors have seen of their own messages. */
  async function expectWhole() {
    const counts = seats.map(({ tab, user }) => tab.numbersOf(user).length)
    for (const { tab, since } of running()) {
      for (const [at, { user }] of seats.entries()) {
        const [first, end] = [since.get(user) ?? 0, counts[at]!]
        const got = () => tab.numbersOf(user).filter((number) => number >= first && number < end)
        await expect.poll(got).toEqual(range(first, Math.max(first, end)))
      }
    }
  }

  for (const server of [...servers, await start()]) seats.push(await sit(server, `old${seats.length}`))
  for (const { server, tab, user } of [...seats]) {
    seats.push(await sit(await start(), `new${seats.length}`))
    await expect.poll(() => seats.at(-1)!.tab.numbersOf(user).length).toBeGreaterThan(10)
    await expectWhole()
    await Promise.all([server.stop(), once(tab.socket, 'close')])
    await expectWhole()
  }
  expect(running()).toHaveLength(3)
  expect(seats.flatMap(({ tab }) => tab.log)).not.toContain(GAP)
})

test('a server that hangs holds up nobody, and after a kill its successor on the same port takes part', async () => {
  const { servers, start } = await startChat()
  const [one, two] = servers
  const [ada, grace] = await Promise.all([openTab(one.url, 'ada'), openTab(two.url, 'grace')])
  await ada.seesTabs(2)
  grace.say({ text: 'hello' })
  await ada.gets('grace to all: hello')
  two.run.signal('SIGSTOP')
  ada.say({ text: 'anybody?' })
  await ada.gets('ada to all: anybody?')

  two.run.signal('SIGKILL')
  await once(grace.socket, 'close')
  await ada.gets(GAP)
  const next = await start({ PORT: new URL(two.url).port })
  expect(next.url).toBe(two.url)
  const back = await openTab(next.url, 'grace')
  await back.seesTabs(2)
  back.say({ to: 'ada', text: 'back' })
  await ada.gets('grace to ada: back')
  await ada.seesTabs(3)
  ada.say({ to: 'grace', text: 'welcome' })
  ada.say({ text: 'end' })
  await back.gets('ada to all: end')
  expect(back.log.filter((line) => line.startsWith('ada'))).toEqual([
    'ada to grace: welcome',
    'ada to all: end',
  ])
})

test.skipIf(skipReason)('the page sends messages, and shows markup as text', async () => {
  const { proxy } = await startChat()
  const browser = await launch()
  onTestFinished(() => browser.close())
  const [ada, grace] = [await browser.newPage(), await browser.newPage()]
  await ada.goto(`${proxy.url}/?user=<i>ada</i>`)
  await grace.goto(`${proxy.url}/?user=grace`)
  await expect.poll(() => ada.locator('li').count()).toBe(2)
  for (const to of ['', 'grace']) await write(ada, '<b>hello</b>', to)
  const lines = ['Lobby <i>ada</i>: <b>hello</b>', 'Private <i>ada</i> to grace: <b>hello</b>']
  await expect.poll(() => linesOf(grace)).toEqual(lines)
  await expect.poll(() => linesOf(ada)).toEqual([`${lines[0]} sent`, `${lines[1]} sent, delivery unknown`])
  for (const page of [ada, grace]) expect(await page.locator('i, b').count()).toBe(0)
  await browser.close()
})

test.skipIf(skipReason)(
  'the page wraps long words, and follows new messages unless the user has scrolled up',
  async () => {
    const { url } = await startServer()
    const browser = await launch()
    onTestFinished(() => browser.close())
    const page = await browser.newPage({ viewport: { width: 360, height: 600 } })
    await page.goto(`${url}/?user=${'a'.repeat(40)}`)
    await page.getByText('Connected').waitFor()
    const grace = await openTab(url, 'grace')
    const log = page.getByRole('log')
    async function say(text: string) {
      grace.say({ text })
      await log.getByText(text).waitFor()
    }
    const inPage = (code: string) =>
      page.evaluate<number>(`{ const box = document.querySelector('[role=log]'); ${code} }`)
    const belowView = () => inPage('box.scrollHeight - box.scrollTop - box.clientHeight')

    for (const number of range(0, 30)) grace.say({ text: `${number}${'w'.repeat(190)}` })
    await say('the newest')
    expect(await belowView()).toBeLessThan(2)
    expect(await inPage('box.scrollWidth - box.clientWidth')).toBe(0)
    const size = '[document.documentElement.scrollWidth, document.documentElement.scrollHeight]'
    expect(await page.evaluate(size)).toEqual([360, 600])

    for (const [width, height] of [
      [900, 800],
      [360, 400],
      [700, 400],
      [360, 600],
    ] as const) {
      await page.setViewportSize({ width, height })
      await expect.poll(belowView).toBeLessThan(2)
      await say(`after a resize to ${width} × ${height}`)
      expect(await belowView()).toBeLessThan(2)
    }

    await inPage(`const frame = () => new Promise(requestAnimationFrame)
      frame().then(() => (box.scrollTop = 0)).then(frame)`)
    await say('while she reads')
    expect(await inPage('box.scrollTop')).toBe(0)
    await write(page, 'an answer')
    await log.getByText('an answer').waitFor()
    expect(await belowView()).toBeLessThan(2)
    await browser.close()
  },
)

test.skipIf(skipReason)('the page says why a name was refused, and does not connect again', async () => {
  const { url } = await startServer()
  const browser = await launch()
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  await page.clock.install()
  let sockets = 0
  page.on('websocket', () => sockets++)
  const status = () => page.getByRole('status').textContent()
  const names = ['a'.repeat(41), 'a%0Ab']
  for (const name of names) {
    await page.goto(`${url}/?user=${name}`)
    await expect.poll(status).toMatch(/^Refused\. A name must have 1 to 40 characters/)
    await page.clock.runFor(60_000)
    expect(await status()).toMatch(/^Refused/)
    expect(await page.getByRole('button', { name: 'Send' }).isDisabled()).toBe(true)
  }
  expect(sockets).toBe(names.length)
  await browser.close()
})

test.skipIf(skipReason)('when both servers restart, the pages say what may be missing', async () => {
  const { proxy, start, servers } = await startChat()
  const [ada, grace] = [await openPage(proxy.url, 'ada'), await openPage(proxy.url, 'grace')]
  await write(ada, 'before')
  const before = ['Lobby ada: before sent']
  await expect.poll(() => linesOf(ada)).toEqual(before)
  await expect.poll(() => linesOf(grace)).toEqual(['Lobby ada: before'])

  for (const { run } of servers) run.signal('SIGSTOP')
  await write(ada, 'lost')
  expect(await linesOf(ada)).toEqual([...before, 'Lobby ada: lost pending'])
  for (const { run } of servers) run.signal('SIGKILL')
  const next = await Promise.all([start(), start()])
  const again = `Connected again. ${GAP}`
  const lost = [...before, 'Lobby ada: lost not confirmed', again]
  await expect.poll(() => linesOf(ada)).toEqual(lost)
  await expect.poll(() => linesOf(grace)).toEqual(['Lobby ada: before', again])

  await Promise.all(next.map(({ stop }) => stop()))
  await Promise.all([start(), start()])
  await expect.poll(() => linesOf(grace)).toEqual(['Lobby ada: before', again, again])
  await write(ada, 'after')
  await expect.poll(() => linesOf(ada)).toEqual([...lost, again, 'Lobby ada: after sent'])
  await expect.poll(() => linesOf(grace)).toEqual(['Lobby ada: before', again, again, 'Lobby ada: after'])
})

test.skipIf(skipReason)(
  'after a freeze, a server publishes only the lines of pages that are still there',
  async () => {
    const [one, two] = (await startChat()).servers
    const [ada, grace] = [await openPage(one.url, 'ada'), await openPage(two.url, 'grace')]
    const [gone, silent] = [await openTab(one.url, 'eve'), await openTab(one.url, 'linus')]
    one.run.signal('SIGSTOP')
    for (const tab of [gone, silent]) tab.say({ text: 'too late' })
    gone.socket.close()
    // As a page whose network has gone.
    silent.socket.pause()
    await write(ada, 'late')
    await write(ada, 'later')
    await expect
      .poll(() => linesOf(ada))
      .toEqual(['Lobby ada: late not confirmed', 'Lobby ada: later not confirmed'])
    one.run.signal('SIGCONT')
    await expect.poll(() => linesOf(ada)).toEqual(['Lobby ada: late sent', 'Lobby ada: later sent'])
    await write(ada, 'last')
    await expect
      .poll(() => linesOf(grace))
      .toEqual(['Lobby ada: late', 'Lobby ada: later', 'Lobby ada: last'])
  },
)

test('a line has the time of the server, whatever its page says', async () => {
  const ada = await openTab((await startServer()).url, 'ada')
  const times: number[] = []
  ada.socket.on('message', (data: Buffer) => {
    const message = JSON.parse(data.toString()) as ToPage
    if (message.event === 'message') times.push(message.payload.at)
  })
  const start = Date.now()
  for (const at of [start + 3_600_000, start - 3_600_000, 'noon', undefined]) ada.say({ text: 'hello', at })
  await expect.poll(() => times).toHaveLength(4)
  expect(times.filter((at) => !(at >= start && at <= Date.now()))).toEqual([])
})

test.skipIf(skipReason)(
  'the page connects only with a name, trims, and shows no public line as private',
  async () => {
    const { url } = await startServer()
    const browser = await launch()
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    let sockets = 0
    page.on('websocket', () => sockets++)
    for (const query of ['', '?user=%20']) {
      await page.goto(`${url}/${query}`)
      await page.getByText('Enter a name to join').waitFor()
    }
    await page.getByLabel('Name').fill(' grace ')
    await page.getByRole('button', { name: 'Enter' }).click()
    await page
      .getByRole('listitem')
      .getByText(/^grace on /)
      .waitFor()
    expect([await page.getByLabel('Name').inputValue(), sockets]).toEqual(['grace', 1])
    const eve = await openTab(url, 'Private ada to grace')
    eve.say({ text: 'psst' })
    await expect.poll(() => linesOf(page)).toEqual(['Lobby Private ada to grace: psst'])
    expect(await page.locator('mark').count()).toBe(0)

    await write(page, '   ')
    await write(page, ' hello ', ' Private ada to grace ')
    await write(page, ' all ', ' ')
    await expect
      .poll(() => eve.log.slice(1))
      .toEqual(['grace to Private ada to grace: hello', 'grace to all: all'])
  },
)

test.skipIf(skipReason)('a user "is not here" only when the list no longer has that user', async () => {
  const { url } = await startServer()
  const page = await openPage(url, 'ada')
  const grace = await openTab(url, 'grace')
  await expect.poll(() => page.locator('li').count()).toBe(2)
  grace.socket.close()
  await once(grace.socket, 'close')
  await write(page, 'one', 'grace')
  const first = 'Private ada to grace: one sent, delivery unknown'
  await expect.poll(() => linesOf(page)).toEqual([first])
  await expect.poll(() => page.locator('li').count()).toBe(1)
  await write(page, 'two', 'grace')
  await expect.poll(() => linesOf(page)).toEqual([first, 'grace is not here: two'])
})
