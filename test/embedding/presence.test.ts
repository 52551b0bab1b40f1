import { readFileSync } from 'node:fs'
import { transform } from 'esbuild'
import { expect, test } from 'vitest'
import { startMachine } from './machine.ts'
import { recipe } from './recipes.ts'

const [FASTIFY, HONO, BUN] = ['fastify', 'hono', 'bun'].map((name) =>
  readFileSync(`examples/presence/servers/${name}-chat.mjs`, 'utf8'),
)

/** It takes a while, as a real check does. */
const SESSION = `import { setTimeout } from 'node:timers/promises'
export const userOf = ({ url }) => setTimeout(30, Number(url.split('user=')[1]))`

/** User 1 prints what it sees, while a user with a bad key is refused, and user 2 comes and goes. */
const VISIT = `import { EventEmitter, on, once } from 'node:events'
import { get } from 'node:http'
import { createInterface } from 'node:readline'
import { WebSocket } from 'ws'

function open(user) {
  const url = 'http://127.0.0.1:3000/presence?user=' + user
  if (process.argv[2] === 'ws') return new WebSocket(url)
  const page = Object.assign(new EventEmitter(), { terminate: () => request.destroy() })
  const request = get(url, (input) => createInterface({ input })
    .on('line', (line) => line.startsWith('data: ') && page.emit('message', line.slice(6)))
    .on('close', () => page.emit('close'))
    .on('error', () => {}))
  return page
}
const messages = on(open(1), 'message')
async function next() {
  const { event, payload } = JSON.parse((await messages.next()).value[0])
  return event === 'heartbeat' ? next() : payload
}
console.log(...Object.keys(await next()))
await once(open('nobody'), 'close')
const other = open(2)
await once(other, 'message')
console.log('joins', ...Object.keys((await next()).joins))
other.terminate()
console.log('leaves', ...Object.keys((await next()).leaves))
process.exit()`

const README = `import { userOf } from './session.mjs'
${recipe('webSocketServer.on(').replace('port: 8080', 'port: 3000')}`

test.each([
  ['the README', 'node', 'ws', README],
  ['Fastify', 'node', 'ws', FASTIFY],
  ['Hono', 'node', 'ws', HONO],
  ['Hono with server-sent events', 'node', 'events', HONO],
  ['Bun', 'bun', 'ws', BUN],
])('the chat of %s shows who comes and goes, and survives a bad key', async (_, runtime, kind, code) => {
  const machine = await startMachine({ 'chat.mjs': code, 'session.mjs': SESSION, 'visit.mjs': VISIT })
  await machine.start(`${runtime} chat.mjs`)
  await expect.poll(() => machine.run('ss -Hltn sport = 3000')).not.toBe('')
  expect(await machine.run(`timeout 60 node visit.mjs ${kind}`)).toBe('1\njoins 2\nleaves 2')
})

/** The page of the guide says "away", stays for longer than it would bear silence, and then loses its connection. */
const PAGE = `import { WebSocket } from 'ws'
import { followPresence, shareState } from 'rollcall/presence/browser'

globalThis.WebSocket = WebSocket
const [port, status] = process.argv.slice(2)
let [view, opens, heartbeats] = [{}, 0, 0]
const socket = followPresence('ws://127.0.0.1:' + port + '/presence?user=1', (next) => (view = next))
socket.addEventListener('open', () => opens++)
socket.addEventListener('message', ({ data }) => (heartbeats += JSON.parse(data).event === 'heartbeat'))
shareState(socket)({ status: 'away' })
const metas = () => (view.isLive ? Object.values(view.rooms['room:lobby']).flatMap((user) => user.metas) : [])
async function until(isTrue) {
  while (!isTrue()) await new Promise((resolve) => setTimeout(resolve, 20))
}
await until(() => metas()[0]?.status === status)
const [[{ phx_ref }], quietAt] = [metas(), Date.now()]
await until(() => opens > 1 || (heartbeats >= 2 && Date.now() > quietAt + 33_000))
console.log('connections:', opens)
socket.reconnect()
await until(() => metas().length === 1 && metas()[0].phx_ref !== phx_ref && metas()[0].status === status)
console.log('after a reconnect:', metas()[0].status)
process.exit()`

test('the page of the guide stays with each server in a quiet room, and keeps its status at a reconnect', async () => {
  const first = recipe('// A client connects')
    .split('// A client connects')[0]
    .replace('port: 0', 'port: 3000')
  // The two short samples take no status from the page.
  const servers = [
    ['node', 'here', (await transform(first, { loader: 'ts' })).code],
    ['node', 'here', README],
    ['node', 'away', FASTIFY],
    ['node', 'away', HONO],
    ['bun', 'away', BUN],
  ]
  const machine = await startMachine({
    'package.json': '{"type":"module"}',
    'session.mjs': SESSION,
    'page.mjs': PAGE,
  })
  const visits = servers.map(async ([runtime, status, code], index) => {
    const port = 3001 + index
    await machine.write({ [`${port}.mjs`]: code.replace(/port: (3000|3e3)/, `port: ${port}`) })
    await machine.start(`${runtime} ${port}.mjs`)
    await expect.poll(() => machine.run(`ss -Hltn sport = ${port}`)).not.toBe('')
    return machine.run(`timeout 120 node page.mjs ${port} ${status}`)
  })
  expect(await Promise.all(visits)).toEqual(
    servers.map(([, status]) => `connections: 1\nafter a reconnect: ${status}`),
  )
})
