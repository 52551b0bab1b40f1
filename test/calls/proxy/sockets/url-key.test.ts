import { expect, test } from 'vitest'
import { says } from '../../http/servers.ts'
import { proxyTo, statusOf } from './proxy-fixture.ts'

const UPGRADE = 'Host: x\nConnection: upgrade\nUpgrade: websocket'

async function setUp(balance: 'hash' | 'owner') {
  const routes = [
    { service: 'Web', balance, path: '/edit', keyQuery: 'doc' },
    { service: 'Web', balance, path: '/docs/*', stripPath: true, keySegment: 1 },
  ]
  const fixture = await proxyTo([says('server 0'), says('server 1'), says('server 2')], { routes })
  for (const [at, { server }] of fixture.servers.entries())
    server.on('upgrade', (_, socket) =>
      socket.end(`HTTP/1.1 101 x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nserver ${at}`),
    )
  const serverOf = (key: string): string => {
    const found = fixture.registry.lookup('Web', undefined, { balance, key })
    return `server ${fixture.servers.findIndex(({ handle }) => found.ok && handle.instance.id === found.service.id)}`
  }
  return { ...fixture, serverOf }
}

test.each(['hash', 'owner'] as const)(
  'with %s, requests and WebSockets reach the same instance as a call with the key in their URL',
  async (balance) => {
    const { send, serverOf } = await setUp(balance)
    for (let count = 0; count < 12; count++) {
      const key = `plan ${count}/é+%`
      for (const target of [`/edit?doc=${encodeURIComponent(key)}`, `/docs/${encodeURIComponent(key)}/x`]) {
        expect(await send(`GET ${target}`)).toContain(serverOf(key))
        expect(await send(`GET ${target}`, UPGRADE)).toMatch(new RegExp(`^HTTP/1.1 101[^]*${serverOf(key)}`))
      }
    }
  },
)

test('without a key, hash uses the address of the client, and owner answers 400', async () => {
  const [hash, owner] = [await setUp('hash'), await setUp('owner')]
  for (const [target, place] of [
    ['/edit', 'the query parameter doc'],
    ['/edit?doc=', 'the query parameter doc'],
    ['/docs/', 'segment 1 of the path after /docs'],
  ]) {
    expect(await hash.send(`GET ${target}`)).toContain(hash.serverOf('127.0.0.1'))
    for (const headers of ['Host: x', UPGRADE])
      expect(await owner.send(`GET ${target}`, headers)).toMatch(
        new RegExp(`^HTTP/1.1 400[^]*needs ${place}`),
      )
  }
})

test.each(['hash', 'owner'] as const)(
  'with %s, an unclear or oversized key reaches no instance',
  async (balance) => {
    const { send, servers } = await setUp(balance)
    expect(await send('GET /edit?doc=a&d%6Fc=b')).toMatch(/^HTTP\/1.1 400[^]*parameter doc only once/)
    for (const start of ['/edit?doc=', '/docs/']) {
      for (const key of ['100%', '%E9'])
        expect(await send(`GET ${start}${key}`)).toMatch(/^HTTP\/1.1 400[^]*percent-encoded UTF-8/)
      // Bytes that are not ASCII, and not encoded.
      expect(statusOf(await send(`GET ${start}\u00C3\u00A9`))).toBe(400)
      expect(statusOf(await send(`GET ${start}${'x'.repeat(20_000)}`))).toBe(431)
    }
    expect(servers.flatMap(({ requests }) => requests)).toEqual([])
  },
)
