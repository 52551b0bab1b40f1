import { describe, expect, test } from 'vitest'
import type { RollcallError } from '../../../../src/base/errors.ts'
import {
  advertisable,
  endpointOf,
  multiaddrOf,
  parseAddress,
  parseAdvertisedAddress,
  parseJoinAddress,
  resolveListenAddress,
} from '../../../../src/transports/libp2p/addresses.ts'
import {
  dialFailure,
  dialMessage,
  unreachableMessage,
} from '../../../../src/transports/libp2p/dial-result.ts'
import { PeerBook } from '../../../../src/transports/libp2p/dialling/peer-book.ts'
import { libp2pTransport } from '../../../../src/transports/libp2p/index.ts'
import type { ConnectionLike } from '../../../../src/transports/libp2p/stack/libp2p-node.ts'
import { stayOffline } from '../offline.ts'

stayOffline()

const errorOf = (action: () => unknown): RollcallError => {
  try {
    action()
  } catch (error) {
    return error as RollcallError
  }
  throw new Error('nothing was thrown')
}

describe('addresses', () => {
  test.each([
    ['127.0.0.1:7400', '/ip4/127.0.0.1/tcp/7400'],
    ['[::1]:7400', '/ip6/::1/tcp/7400'],
    ['node-1.example:7400', '/dns/node-1.example/tcp/7400'],
    ['0.0.0.0:0', '/ip4/0.0.0.0/tcp/0'],
    ['/ip4/10.0.0.1/tcp/1', '/ip4/10.0.0.1/tcp/1'],
  ])('parses %s', (text, address) => {
    expect(multiaddrOf(parseAddress(text))).toBe(address)
    expect(multiaddrOf(endpointOf(address)!)).toBe(address)
  })

  test.each([
    '',
    'host',
    'host:',
    ':1',
    'a:b:1',
    '::1:7400',
    '[10.0.0.1]:1',
    'host:65536',
    'host:-1',
    '/ip4/1.2.3.4',
    '/ip4/1.2.3.4/udp/1',
    '/nonsense',
    'a b:1',
    'host:7407-7400',
    'host:0-7',
    'host:7400-',
    'host:65535-65536',
    'host:7400-7656',
    '/ip4/10.0.0.1/tcp/7400-7407',
  ])('rejects %j', (text) => {
    const error = errorOf(() => parseAddress(text))
    expect(error.code).toBe('ROLLCALL_INVALID_ADDRESS')
    expect(error.message).toContain(JSON.stringify(text))
  })

  test.each([
    ['10.0.0.256:7400', 'four numbers from 0 to 255'],
    ['10.0.0.256', 'four numbers from 0 to 255'],
    ['10.0.1:7400', 'four numbers from 0 to 255'],
    ['/ip4/10.0.0.256/tcp/7400', 'Invalid IPv4 address "10.0.0.256"'],
    ['10.0.0.1', "has no port: write '10.0.0.1:7400'"],
    ['dns:rollcall', "has no port: write 'dns:rollcall:7400'"],
    ['7400', 'has no host'],
    ['::1', "write it like '[::1]:7400'"],
    ['[fe80::1%eth0]:7400', 'without an interface name'],
    ['http://node-1:7400', 'must not be a URL'],
    ['node-1:7400,node-2:7400', 'give several as an array'],
    ['', 'is empty'],
    ['/ip4/10.0.0.1/tcp/7400/ws', 'must be a TCP address'],
  ])('the error for %j says what is wrong', (text, message) => {
    expect(errorOf(() => parseJoinAddress(text)).message).toContain(message)
  })

  test.each(['0.0.0.0:7400', '[::]:7400', 'node-1:0'])(
    'advertise rejects %s, which nobody can dial',
    (text) => {
      expect(errorOf(() => parseAdvertisedAddress(text)).code).toBe('ROLLCALL_INVALID_ADDRESS')
    },
  )

  test('a name in listen is replaced by its address', async () => {
    const resolve = (text: string) => resolveListenAddress(parseAddress(text))
    expect(await resolve('localhost:7400-7407')).toEqual({
      host: expect.stringMatching(/^(?:127\.0\.0\.1|::1)$/) as string,
      port: 7400,
      lastPort: 7407,
    })
    expect(await resolve('0.0.0.0:0')).toEqual({ host: '0.0.0.0', port: 0, lastPort: 0 })
    await expect(resolve('no-such-host.invalid:7400')).rejects.toMatchObject({
      code: 'ROLLCALL_INVALID_ADDRESS',
    })
  })

  test('join accepts names, dns: names and node ids, but not port 0', () => {
    expect(parseJoinAddress('db:1')).toMatchObject({
      host: 'db',
      port: 1,
      lastPort: 1,
      peer: undefined,
    })
    expect(parseJoinAddress('dns:db:1')).toMatchObject({
      host: 'db',
      port: 1,
      text: 'dns:db:1',
    })
    expect(parseJoinAddress('[::1]:7400-7407')).toMatchObject({ host: '::1', port: 7400, lastPort: 7407 })
    const id = '12D3KooWGzBqRqpQ5fHfmdNcBuYcfJMyQVFCyhaRdGSTkYdXGxTm'
    expect(parseJoinAddress(`/dns4/db/tcp/1/p2p/${id}`)).toMatchObject({ host: 'db', port: 1, peer: id })
    expect(errorOf(() => parseJoinAddress('db:0')).code).toBe('ROLLCALL_INVALID_ADDRESS')
    expect(errorOf(() => parseJoinAddress('dns:db')).code).toBe('ROLLCALL_INVALID_ADDRESS')
  })

  test('only addresses that other hosts can use are advertised', () => {
    const [loopback, local, real] = [
      '/ip4/127.0.0.1/tcp/1',
      '/ip6/fe80::1/tcp/1',
      '/ip4/10.0.0.1/tcp/1',
    ] as const
    expect(advertisable([loopback, local, `${real}/p2p/x`, real])).toEqual([real])
    expect(advertisable([`${loopback}/p2p/x`])).toEqual([loopback])
  })

  test('listening on all interfaces advertises the address of each interface', async () => {
    const transport = await libp2pTransport({ listen: '0.0.0.0:0', allow: [] })
    const ignore = (): boolean => true
    await transport.start({
      gossip: ignore,
      channelOpened: ignore,
      connected: ignore,
      disconnected: ignore,
      dead: ignore,
      unreachable: ignore,
      notSubscribed: () => Promise.resolve(),
      problem: ignore,
    })
    expect(transport.addresses().length).toBeGreaterThan(0)
    for (const address of transport.addresses()) expect(address).not.toMatch(/0\.0\.0\.0|\/tcp\/0$|p2p/)
    await transport.stop()
    const advertised = await libp2pTransport({ advertise: 'node-1.example:7400', allowAnyone: true })
    expect(advertised.addresses()).toEqual(['/dns/node-1.example/tcp/7400'])
  })
})

describe('a refused dial', () => {
  const connection = (peer: string, address: string, direction: string): ConnectionLike =>
    ({ remotePeer: peer, remoteAddr: address, direction }) as unknown as ConnectionLike
  const at = (host: string, port = 1) => ({ host, port })

  test('proves that a peer that was never connected is dead; at a loopback address only if this node uses loopback', () => {
    const book = new PeerBook()
    book.learn('p', ['/ip4/10.0.0.1/tcp/1', '/ip4/127.0.0.1/tcp/1/p2p/p'])
    expect(book.conclusiveEndpoints('p', false)).toEqual([at('10.0.0.1')])
    expect(book.conclusiveEndpoints('p', true)).toEqual([at('10.0.0.1'), at('127.0.0.1')])
    expect(book.conclusiveEndpoints('stranger', true)).toEqual([])
  })

  test('proves that a peer is dead at addresses where a dial has reached it, and on hosts from which it has connected', () => {
    const book = new PeerBook()
    book.learn('p', ['/ip4/172.17.0.2/tcp/1', '/ip4/10.0.0.1/tcp/1', '/dns/p.example/tcp/1'])
    // Behind NAT, it connects from an address that it does not announce.
    book.addConnection(connection('p', '/ip4/203.0.113.9/tcp/55555', 'inbound'))
    expect(book.conclusiveEndpoints('p', false)).toEqual([])
    book.addConnection(connection('p', '/ip4/10.0.0.1/tcp/44444', 'inbound'))
    expect(book.conclusiveEndpoints('p', false)).toEqual([at('10.0.0.1')])
    book.addConnection(connection('p', '/dns/p.example/tcp/1/p2p/p', 'outbound'))
    expect(book.conclusiveEndpoints('p', false)).toEqual([at('p.example'), at('10.0.0.1')])
  })

  test('lists a peer at the address where a dial has reached it, until the peer announces another one instead', () => {
    const book = new PeerBook()
    book.learn('p', ['/ip4/10.0.0.1/tcp/1'])
    for (const host of ['10.0.0.1', '203.0.113.9'])
      book.addConnection(connection('p', `/ip4/${host}/tcp/1`, 'outbound'))
    book.learn('p', ['/ip4/10.0.0.2/tcp/1'])
    // The peer never announced the address behind which it was found, for example that of a router.
    const hosts = ['10.0.0.1', '10.0.0.2', '203.0.113.9'].filter((host) => book.peersAt(at(host)).length > 0)
    expect(hosts).toEqual(['10.0.0.2', '203.0.113.9'])
  })

  test('proves nothing at an address that the peer no longer announces', () => {
    const book = new PeerBook()
    book.learn('p', ['/ip4/10.0.0.1/tcp/1'])
    book.addConnection(connection('p', '/ip4/10.0.0.1/tcp/1', 'outbound'))
    book.learn('p', ['/ip4/10.0.0.1/tcp/2'])
    expect(book.conclusiveEndpoints('p', false)).toEqual([at('10.0.0.1', 2)])
  })
})

describe('dial errors', () => {
  const coded = (code: string): Error => Object.assign(new Error(`connect ${code}`), { code })

  test.each([
    ['unreachable', coded('ECONNREFUSED')],
    ['unreachable', new AggregateError([coded('ECONNREFUSED'), coded('ETIMEDOUT')])],
    ['unreachable', new Error('dial failed', { cause: coded('EHOSTUNREACH') })],
    ['unreachable', new DOMException('', 'TimeoutError')],
    ['refused', coded('ECONNRESET')],
    ['refused', new AggregateError([coded('ECONNREFUSED'), new Error('bad handshake')])],
    ['self', new Error('Can not dial self')],
    ['other-identity', Object.assign(new Error('x'), { name: 'UnexpectedPeerError' })],
    ['unreachable', undefined],
  ] as const)('the failure is %s for %s', (failure, error) => {
    expect(dialFailure(error)).toBe(failure)
  })

  test('the message names each cause once', () => {
    expect(dialMessage(new AggregateError([new Error('a'), new Error('b'), new Error('a')]))).toBe('a; b')
  })
})

test.each(['65536', '-1', '', 'x', '1e3'])('a multiaddr with the port %j has no endpoint', (port) => {
  expect(endpointOf(`/ip4/10.0.0.9/tcp/${port}`)).toBeUndefined()
})

test.each([
  [{ name: 'TimeoutError', message: 'too late' }, true, /^too late; its port accepts connections.*may hang/],
  [{ name: 'TimeoutError', message: 'too late' }, false, /^too late; .*may hang.*host may be out of reach$/],
  [{ code: 'ECONNREFUSED', message: 'refused' }, false, /^refused$/],
])('a dial that fails with %j (accepted: %s) says %s', (error, wasAccepted, message) => {
  expect(unreachableMessage(new AggregateError([error]), wasAccepted)).toMatch(message)
})
