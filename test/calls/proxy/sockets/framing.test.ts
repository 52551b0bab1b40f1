import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { registerWeb } from '../../http/servers.ts'
import { proxyTo, statusOf } from './proxy-fixture.ts'

// Responses byte by byte, also those that no server of Node would send. `|` stands for the end of a line.

const OK = 'HTTP/1.1 200 OK|'
const LAST = `${OK}Connection: close|`
const CHUNKED = 'Transfer-Encoding: chunked|'
const HINT = 'HTTP/1.1 103 Early Hints|Link: </a.js>; rel=preload||'
const OFFER = 'Connection: upgrade|Upgrade: websocket|'
const SWITCH = `HTTP/1.1 101 Switching Protocols|${OFFER}|`
const HANDSHAKE = 'GET / HTTP/1.1\nHost: front\nConnection: upgrade\nUpgrade: websocket\n\n'
/** As a packet: the instance closes the connection. */
const CLOSE = ''

const bodyOf = (response: string) => response.slice(response.indexOf('\r\n\r\n') + 4)

/** A proxy before an instance that answers each request with these packets. After a switch, it echoes. */
async function proxyToPackets(packets: readonly string[]) {
  const sockets: Socket[] = []
  const answer = async (socket: Socket) => {
    for (const [at, packet] of packets.entries()) {
      if (at > 0 && packet !== CLOSE) await setTimeout(5)
      if (packet === CLOSE) socket.end()
      else socket.write(packet.replaceAll('|', '\r\n'))
      if (packet.startsWith(SWITCH)) socket.removeAllListeners('data').pipe(socket)
    }
  }
  const server = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => undefined).once('data', () => sockets.push(socket))
    socket.on('data', () => void answer(socket))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  const fixture = await proxyTo([])
  registerWeb(fixture.registry, { address: `127.0.0.1:${(server.address() as AddressInfo).port}` })
  return { ...fixture, sockets }
}

describe('a whole response', () => {
  test.each<[string, string, string[], string, number]>([
    ['a length', 'GET', [`${OK}Content-Length: 4||pe`, 'ar'], 'pear', 1],
    ['the length 0', 'GET', [`${OK}Content-Length: 0||`], '', 1],
    ['chunks', 'GET', [`${OK}${CHUNKED}|4|pear|0||`], 'pear', 1],
    [
      'split chunks',
      'GET',
      [`${OK}${CHUNKED}|${'1|p|'.repeat(99)}3`, '|ear|0|', '|'],
      `${'p'.repeat(99)}ear`,
      1,
    ],
    ['no chunk', 'GET', [`${OK}${CHUNKED}|0||`], '', 1],
    ['chunks named twice', 'GET', [`${OK}${CHUNKED}${CHUNKED}|4|pear|0||`], 'pear', 1],
    ['status 304', 'GET', ['HTTP/1.1 304 Not Modified||'], '', 1],
    ['status 304 and a length', 'GET', ['HTTP/1.1 304 Not Modified|Content-Length: 4||'], '', 2],
    ['a close as its end', 'GET', [`${LAST}|pe`, 'ar', CLOSE], 'pear', 2],
    ['the coding identity', 'GET', [`${LAST}Transfer-Encoding: identity||pear`, CLOSE], 'pear', 2],
    ['a length and a close', 'GET', [`${LAST}Content-Length: 4||pear`, CLOSE], 'pear', 2],
    ['chunks and a close', 'GET', [`${LAST}${CHUNKED}|4|pear|0||`, CLOSE], 'pear', 2],
    ['a close that never comes', 'GET', [`${LAST}Content-Length: 4||pe`, 'ar'], 'pear', 2],
    ['bytes beyond its length', 'GET', [`${OK}Content-Length: 4||pearls`], 'pear', 2],
    ['bytes beyond the length 0', 'GET', [`${OK}Content-Length: 0||pear`], '', 2],
    ['chunks after the last', 'GET', [`${LAST}${CHUNKED}|2|pe|`, '2|ar|0||2|ls|0||'], 'pear', 2],
    ['a length', 'HEAD', [`${OK}Content-Length: 4||`], '', 2],
    ['no length', 'HEAD', [`${LAST}|`, CLOSE], '', 2],
    ['a long body', 'HEAD', [`${OK}Content-Length: 4||pearls`], '', 2],
    ['a short body', 'HEAD', [`${OK}Content-Length: 4||pe`, CLOSE], '', 2],
  ])('with %s answers %s, twice', async (_, method, packets, body, maxConnections) => {
    const { open, proxy, sockets, outliers } = await proxyToPackets(packets)
    const status = statusOf(packets[0]!)
    const old = await (await open(`${method} / HTTP/1.0\n\n`)).all()
    expect([statusOf(old), bodyOf(old)]).toEqual([status, body])
    const response = await fetch(proxy.url, { method })
    expect([response.status, await response.text(), outliers()]).toEqual([status, body, 0])
    expect(sockets.length).toBeLessThanOrEqual(maxConnections)
  })

  test.each([
    ['early hints', `${HINT}${OK}Content-Length: 4||pear`, /link/i],
    ['trailers', `${OK}Trailer: Sum|${CHUNKED}|4|pear|0|Sum: 7||`, /sum/i],
    ['offer of an upgrade', `${OK}${OFFER}Content-Length: 4||pear`, /upgrade/i],
  ])('arrives without its %s', async (_, packet, dropped) => {
    const response = await (await proxyToPackets([packet])).send('GET /', 'Host: front\nTE: trailers')
    expect(response).toMatch(/^HTTP\/1.1 200 [^]*pear/)
    expect(response).not.toMatch(dropped)
  })

  test('keeps a repeated header', async () => {
    const { send } = await proxyToPackets([`${OK}Expires: 1|Expires: 2|Content-Length: 0||`])
    expect(await send('GET /')).toContain('expires: 1\r\nexpires: 2\r\n')
  })
})

test.each([
  ['a length that is no number', `${LAST}Content-Length: four||pear`],
  ['two lengths', `${LAST}Content-Length: 4|Content-Length: 4||pear`],
  ['a length, and then chunks', `${LAST}Content-Length: 0|${CHUNKED}|0||`],
  ['chunks, and then a length', `${LAST}${CHUNKED}Content-Length: 0||0||`],
  ['an unknown coding', `${LAST}Transfer-Encoding: rot13||crne`],
  ['a coding inside chunks', `${OK}Transfer-Encoding: rot13, chunked||4|crne|0||`],
  ['lines without CR', 'HTTP/1.1 200 OK\nContent-Length: 0\n\n'],
  ['early hints only', HINT],
  ['a switch that nobody asked for', SWITCH],
])('a response with %s gives 502', async (_, packet) => {
  const { send, ended } = await proxyToPackets([packet, CLOSE])
  expect(await send('GET /')).toMatch(/^HTTP\/1.1 502 [^]*ROLLCALL_CALL_FAILED/)
  expect(ended).toHaveLength(1)
})

describe.each([OK, LAST])('after %s', (start) => {
  test.each([
    ['before its length', 'Content-Length: 9||pear', 'pear'],
    ['before its first byte', 'Content-Length: 9||', ''],
    ['inside a chunk', `${CHUNKED}|9|pear`, '4\r\npear\r\n'],
    ['before the last chunk', `${CHUNKED}|4|pear|`, '4\r\npear\r\n'],
    ['with an invalid chunk', `${CHUNKED}|4|pear|?|`, '4\r\npear\r\n'],
  ])('a body that ends %s arrives unfinished', async (_, rest, body) => {
    const { open, outliers } = await proxyToPackets([start + rest, CLOSE])
    const response = await (await open('GET / HTTP/1.1\nHost: front\n\n')).all()
    expect([statusOf(response), bodyOf(response), outliers()]).toEqual([200, body, 1])
  })

  test.each([0, 1])('a slow client gets all of a long body that lacks %i bytes', async (missing) => {
    const bytes = 6_000_000
    const { open } = await proxyToPackets([
      `${start}Content-Length: ${bytes + missing}||${'p'.repeat(bytes)}`,
      CLOSE,
    ])
    const client = await open('GET / HTTP/1.0\n\n')
    const { socket } = client
    socket.on('data', () => void setTimeout(1, socket.pause()).then(() => socket.resume()))
    expect(bodyOf(await client.all()).length).toBe(bytes)
  })
})

test('a body without an end arrives while its connection is open', async () => {
  const client = await (await proxyToPackets([`${LAST}|pear`])).open('GET / HTTP/1.0\n\n')
  await client.has('pear')
  expect(client.socket.closed).toBe(false)
})

describe('an upgrade', () => {
  test.each([
    ['h2c, WebSocket', 'websocket'],
    ['h2c', null],
  ])('to %s that status 426 demands is passed on as %s', async (offer, passed) => {
    const { proxy } = await proxyToPackets([
      `HTTP/1.1 426 Upgrade Required|Connection: upgrade|Upgrade: ${offer}|Content-Length: 0||`,
    ])
    const { status, headers } = await fetch(proxy.url)
    expect([status, headers.get('upgrade')]).toEqual([426, passed])
  })

  test.each(['', 'early'])(
    'carries short and long messages, after "%s" in both handshakes',
    async (early) => {
      const client = await (await proxyToPackets([SWITCH + early])).open(HANDSHAKE + early)
      await client.has(`upgrade: websocket\r\n\r\n${early}${early}`)
      const messages = Array.from({ length: 24 }, (_, at) => `${at},`.repeat(at % 2 === 0 ? 1 : 20_000))
      for (const message of messages) client.socket.write(message)
      client.socket.end()
      expect(bodyOf(await client.all())).toBe(early + early + messages.join(''))
    },
  )
})
