import { expect, test } from 'vitest'
import { startMachine } from './machine.ts'
import { recipe } from './recipes.ts'

const SESSION = `export const userOf = ({ url }) => Number(url.split('user=')[1])`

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
const next = async () => JSON.parse((await messages.next()).value[0]).payload
console.log(...Object.keys(await next()))
await once(open('nobody'), 'close')
const other = open(2)
await once(other, 'message')
console.log('joins', ...Object.keys((await next()).joins))
other.terminate()
console.log('leaves', ...Object.keys((await next()).leaves))
process.exit()`

const README = `import { WebSocketServer } from 'ws'
import { userOf } from './session.mjs'
${recipe('webSocketServer.on(').replace('webSocketServer', 'new WebSocketServer({ port: 3000 })')}`

test.each([
  ['the README', 'node', 'ws', README],
  ['Fastify', 'node', 'ws', recipe('// fastify-chat.mjs')],
  ['Hono', 'node', 'events', recipe('// hono-chat.mjs')],
  ['Bun', 'bun', 'ws', recipe('// bun-chat.mjs')],
])('the chat of %s shows who comes and goes, and survives a bad key', async (_, runtime, kind, code) => {
  const machine = await startMachine({ 'chat.mjs': code, 'session.mjs': SESSION, 'visit.mjs': VISIT })
  await machine.start(`${runtime} chat.mjs`)
  await expect.poll(() => machine.run('ss -Hltn sport = 3000')).not.toBe('')
  expect(await machine.run(`timeout 60 node visit.mjs ${kind}`)).toBe('1\njoins 2\nleaves 2')
})
