import { setTimeout } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { echoes, hangs, type Answer } from '../../http/servers.ts'
import { proxyTo, statusOf } from './proxy-fixture.ts'

const SMUGGLED = 'GET /smuggled HTTP/1.1\nHost: x\n\n'
const post = (headers: string, body: string, version = '1.1'): string =>
  `POST / HTTP/${version}\nHost: x\n${headers}\n\n${body}${SMUGGLED}`

test.each([
  ['a length and chunks', post('Content-Length: 4\nTransfer-Encoding: chunked', '0\n\n'), 400],
  ['two lengths', post('Content-Length: 0\nContent-Length: 40', ''), 400],
  ['a length with a sign', post('Content-Length: +0', ''), 400],
  ['a space before the colon', post('Transfer-Encoding : chunked', '0\n\n'), 400],
  ['a folded header', post('Transfer-Encoding:\n chunked', '0\n\n'), 400],
  ['a further encoding', 'POST / HTTP/1.1\nHost: x\nTransfer-Encoding: gzip, chunked\n\n', 400],
  ['chunks in HTTP/1.0', post('Transfer-Encoding: chunked', '0\n\n', '1.0'), 400],
  ['two hosts', 'GET / HTTP/1.1\nHost: a\nHost: b\nConnection: close\n\n', 400],
  ['a quote in the host', 'GET / HTTP/1.1\nHost: a";for=1.1.1.1\nConnection: close\n\n', 400],
  ['huge headers', `GET / HTTP/1.1\nHost: x\nX: ${'a'.repeat(20_000)}\n\n`, 431],
  ['a length above the limit', 'POST / HTTP/1.1\nHost: x\nContent-Length: 1001\n\n', 413],
])('a request with %s never reaches an instance', async (_, request, status) => {
  const { open, servers, send } = await proxyTo([echoes], { maxBodyBytes: 1_000 })
  expect(statusOf(await (await open(request)).all())).toBe(status)
  expect(statusOf(await send('GET /after'))).toBe(200)
  expect(servers[0]!.requests.map(({ url }) => url)).toEqual(['/after'])
})

test.each(['/a/../b', '/a/%2E%2e/b', '/a/..%2fb', '/a\\..\\b', '/a/..;/b', '/a/..', '*'])(
  'the path %s is refused',
  async (path) => {
    const { send } = await proxyTo([echoes])
    expect([statusOf(await send(`OPTIONS ${path}`)), statusOf(await send('GET /a..b/..c?d=/../'))]).toEqual([
      400, 200,
    ])
  },
)

test('a body stays a body, even if Connection names its length', async () => {
  const { open, servers } = await proxyTo([echoes])
  const length = SMUGGLED.replaceAll('\n', '\r\n').length
  await (
    await open(
      `GET / HTTP/1.1\nHost: x\nConnection: close, content-length\nContent-Length: ${length}\n\n${SMUGGLED}`,
    )
  ).all()
  expect(servers[0]!.requests.map(({ url }) => url)).toEqual(['/'])
})

test('headers that come slowly end after headersTimeoutMs', async () => {
  const client = await (await proxyTo([echoes], { headersTimeoutMs: 200 })).open('GET / HTTP/1.1\nHost: x\n')
  const drip = setInterval(() => client.socket.write('X: y\r\n'), 50)
  const response = await client.all().finally(() => clearInterval(drip))
  expect(response).toMatch(/^(?:HTTP\/1.1 408 |$)/)
})

const START = 'POST / HTTP/1.1\nHost: x\nTransfer-Encoding: chunked\n\n1\na\n'

test.each([
  ['is aborted', {}, (socket: { destroy(): void }) => socket.destroy()],
  ['has an invalid chunk', {}, (socket: { write(text: string): void }) => socket.write('zz\r\n')],
  [
    'grows above the limit',
    { maxBodyBytes: 5 },
    (socket: { write(text: string): void }) => socket.write('5\r\nbcdef\r\n'),
  ],
  ['stalls', { idleTimeoutMs: 1_000 }, () => undefined],
  ['takes too long', { requestTimeoutMs: 1_000 }, () => undefined],
])(
  'a body that %s is incomplete at the instance too, and does not count against it',
  async (_, options, act) => {
    const { open, servers, outliers, ended } = await proxyTo([hangs], options)
    const client = await open(START)
    const { requests } = servers[0]!
    await expect.poll(() => requests.length + ended.length).toBeGreaterThan(0)
    act(client.socket)
    await client.all()
    await expect.poll(() => requests.every(({ socket }) => socket.destroyed)).toBe(true)
    expect([requests.some(({ complete }) => complete), outliers(), ended.length]).toEqual([false, 0, 1])
  },
)

test('a client that reads nothing is dropped after idleTimeoutMs, but one that waits for a response is not', async () => {
  const answer: Answer = async ({ url }, response) =>
    response.end(url === '/big' ? Buffer.alloc(50_000_000) : await setTimeout(1_500, 'late'))
  const { open, send, ended, outliers } = await proxyTo([answer], { idleTimeoutMs: 500 })
  ;(await open('GET /big HTTP/1.1\nHost: x\n\n')).socket.pause()
  expect(await send('GET /')).toContain('late')
  await expect.poll(() => ended.find(({ url }) => url === '/big')?.error).toBeDefined()
  expect(outliers()).toBe(0)
})

test('a client that leaves ends all its requests, and one with too many is dropped', async () => {
  const { open, servers } = await proxyTo([hangs])
  const { requests, sockets } = servers[0]!
  const client = await open('GET / HTTP/1.1\nHost: x\n\n'.repeat(3))
  await expect.poll(() => requests.length).toBe(3)
  client.socket.destroy()
  await expect.poll(() => requests.every(({ socket }) => socket.destroyed)).toBe(true)
  await (await open('GET / HTTP/1.1\nHost: x\n\n'.repeat(1_000))).all()
  expect(sockets.size).toBeLessThanOrEqual(3 + 32)
})

test('connections above maxConnections are closed', async () => {
  const { open } = await proxyTo([echoes], { maxConnections: 1 })
  await (await open('GET /first HTTP/1.1\nHost: x\n\n')).has('GET /first')
  expect(await (await open('GET / HTTP/1.1\nHost: x\n\n')).all()).toBe('')
})
