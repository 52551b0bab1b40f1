import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { describe, expect, test } from 'vitest'
import { echoes, hangs, says } from '../../http/servers.ts'
import { proxyTo, RawClient, statusOf } from './proxy-fixture.ts'

test('headers pass unchanged before any body follows', async () => {
  const header = 'content-disposition: attachment; filename="日本.json"'
  const { open } = await proxyTo([({ socket }) => socket.write(`HTTP/1.1 200 OK\r\n${header}\r\n\r\n`)])
  await (await open('GET / HTTP/1.1\nHost: x\n\n')).has(Buffer.from(header).toString('latin1'))
})

test.each([
  [304, true],
  [204, false],
])('a %i with a length reaches the client, whose connection stays open', async (status, hasLength) => {
  const { open, outliers } = await proxyTo([says('', status, { 'content-length': '20' })])
  const client = await open('GET / HTTP/1.1\nHost: x\n\nGET / HTTP/1.1\nHost: x\nConnection: close\n\n')
  const responses = (await client.all()).split(/(?=HTTP\/1.1)/)
  expect([responses.map(statusOf), outliers()]).toEqual([[status, status], 0])
  expect(responses[0]?.includes('content-length: 20')).toBe(hasLength)
})

test('a body that follows the offer of an upgrade later is not lost', async () => {
  const { open, servers } = await proxyTo([echoes])
  const client = await open(
    'POST / HTTP/1.1\nHost: x\nConnection: Upgrade\nUpgrade: h2c\nTransfer-Encoding: chunked\n\n1\na\n',
  )
  await expect.poll(() => servers[0]!.requests.length).toBe(1)
  client.socket.write('1\r\nb\r\n0\r\n\r\n')
  await client.has('POST / ab')
})

test.each([
  ['the instance', {}],
  ['the proxy', { maxBodyBytes: 1_000 }],
])(
  'a client can finish an upload that %s has refused, and no further request follows',
  async (_, options) => {
    const { proxy, servers, outliers } = await proxyTo([says('too much', 413)], options)
    const rest = Buffer.alloc(20_000_000)
    const port = Number(new URL(proxy.url).port)
    const client = new RawClient(connect({ port, host: '127.0.0.1', allowHalfOpen: true }))
    const closed = once(client.socket, 'close')
    client.socket.write(`POST / HTTP/1.1\r\nHost: x\r\nContent-Length: ${rest.length + 1}\r\n\r\na`)
    await client.has('HTTP/1.1 413')
    client.socket.write(rest)
    client.socket.end('GET /next HTTP/1.1\r\nHost: x\r\n\r\n')
    expect(await closed).toEqual([false])
    await proxy.close()
    expect([servers[0]!.requests.some(({ url }) => url === '/next'), outliers()]).toEqual([false, 0])
  },
)

describe('the shutdown of the registry', () => {
  test('waits for a running request', async () => {
    const held: ServerResponse[] = []
    const { registry, proxy, send, ended } = await proxyTo([(_, response) => held.push(response)])
    const running = send('GET /')
    await expect.poll(() => held.length).toBe(1)
    registry.registrations()[0]?.unregister()
    const endedAtShutdown = registry
      .shutdown({ graceMs: 600_000, settleMs: 0 })
      .then(() => ended.map(({ status }) => status))
    await once(registry.stopping, 'abort')
    await expect.poll(() => fetch(proxy.url).catch(() => 'refused')).toBe('refused')
    expect(registry.closed).toBe(false)
    held[0]?.end('done')
    expect(await running).toContain('done')
    expect(await endedAtShutdown).toEqual([200])
  })

  test('ends what is left after its graceMs', async () => {
    const { registry, send, servers, ended } = await proxyTo([hangs])
    const running = send('GET /')
    await expect.poll(() => servers[0]!.requests.length).toBe(1)
    registry.registrations()[0]?.unregister()
    await registry.shutdown({ graceMs: 20 })
    expect(ended).toMatchObject([{ status: undefined }])
    expect(await running).toBe('')
  })
})
