import { generateKeyPairSync, sign } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { createRegistry } from '../../src/index.ts'
import type { PresenceState } from '../../src/presence/index.ts'
import { serveProxy, type ProxyRoute } from '../../src/calls/proxy/index.ts'
import { launch, skipReason } from '../page/browser/browser.ts'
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
  | { event: 'message'; payload: { from: string; to?: string; text: string } }
  | { event: 'undelivered'; payload: { reason: string; text: string } }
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
    if (event === 'message') log.push(`${payload.from} to ${payload.to ?? 'all'}: ${payload.text}`)
    if (event === 'undelivered') log.push(`${payload.reason}: ${payload.text}`)
    if (event === 'presence_state') for (const ref of refsOf(payload)) refs.add(ref)
    if (event === 'presence_diff') for (const ref of refsOf(payload.joins)) refs.add(ref)
  })
  await once(socket, 'open')
  return {
    socket,
    log,
    say: (message: unknown) => socket.send(JSON.stringify(message)),
    /** Waits until its server has learnt of so many tabs. */
    seesTabs: (count: number) => expect.poll(() => refs.size).toBe(count),
    gets: (line: string) => expect.poll(() => log).toContain(line),
  }
}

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
  for (const json of ['{', 'null', '{"text":7}', '{"text":"a","to":["ada"]}']) {
    const { socket } = await openTab(url, 'eve')
    socket.send(json)
    expect((await once(socket, 'close'))[0], json).toBe(1008)
  }
  ada.say({ text: 'still here' })
  await expect.poll(() => ada.log).toEqual(['ada to all: still here'])
})

test('the route between the servers takes only what a chat server has signed for this one', async () => {
  const { registry, proxy, servers } = await startChat()
  const [one, two] = servers
  const tabs = await Promise.all([openTab(one.url, 'ada'), openTab(two.url, 'grace')])
  const [receiver, other] = await Promise.all(
    servers.map(async ({ name }) => (await registry.waitFor('Chat', undefined, { node: name })).node),
  )
  const { publicKey, privateKey } = generateKeyPairSync('ed25519')
  const metadata = { publicKey: publicKey.export({ type: 'spki', format: 'pem' }) }
  const body = JSON.stringify({ from: 'root', text: 'hello' })
  const signed = (sender: string, node = receiver!, text = body) => ({
    'chat-sender': sender,
    'chat-signature': sign(null, Buffer.from(`${node}\n${text}`), privateKey).toString('base64'),
  })
  const post = async (url: string, headers: Record<string, string>, text = body) =>
    (await fetch(`${url}/relay`, { method: 'POST', headers, body: text })).status

  // This node is in the cluster, but is no chat server.
  const { id } = registry.tracker
  await registry.register({ name: 'Billing', version: '1.0.0', metadata }).announced()
  const strangers = [{}, signed(''), signed('nobody'), signed(other!), signed(id)]
  const statuses = [one.url, proxy.url].flatMap((url) => strangers.map((headers) => post(url, headers)))
  expect(new Set(await Promise.all(statuses))).toEqual(new Set([403]))

  // It becomes one, and its call is under way before that.
  const early = post(one.url, signed(id))
  await registry.register({ name: 'Chat', version: '1.0.0', state: 'starting', metadata }).announced()
  expect(await early).toBe(204)
  const long = JSON.stringify({ from: 'root', text: 'a'.repeat(20_000) })
  expect(await post(two.url, signed(id))).toBe(403)
  expect(await post(one.url, signed(id), body.replace('hello', 'jello'))).toBe(403)
  expect(await post(one.url, signed(id, receiver, long), long)).toBe(403)

  await tabs[0].seesTabs(2)
  tabs[0].say({ text: 'end' })
  await expect
    .poll(() => tabs.map(({ log }) => log))
    .toEqual([['root to all: hello', 'ada to all: end'], ['ada to all: end']])
})

test('a server that hangs holds up nobody, and after a kill its successor on the same port takes part', async () => {
  const { servers, start } = await startChat()
  const [one, two] = servers
  const [ada, grace] = await Promise.all([openTab(one.url, 'ada'), openTab(two.url, 'grace')])
  await ada.seesTabs(2)
  two.run.signal('SIGSTOP')
  ada.say({ text: 'anybody?' })
  await ada.gets('It may not have reached everybody: anybody?')
  expect(ada.log[0]).toBe('ada to all: anybody?')

  two.run.signal('SIGKILL')
  await once(grace.socket, 'close')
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
  for (const to of ['', 'grace']) {
    await ada.getByLabel('To').fill(to)
    await ada.getByLabel('Message').fill('<b>hello</b>')
    await ada.getByRole('button').click()
  }
  for (const page of [ada, grace]) {
    await expect
      .poll(() => page.getByRole('log').locator('p').allTextContents())
      .toEqual(['<i>ada</i>: <b>hello</b>', '<i>ada</i> to grace: <b>hello</b>'])
    expect(await page.locator('i, b').count()).toBe(0)
  }
  await browser.close()
})
