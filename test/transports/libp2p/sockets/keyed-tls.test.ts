import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import tls from 'node:tls'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { dialWithKey, KEY_BYTES, KeyedListener } from '../../../../src/transports/libp2p/sockets/keyed-tls.ts'
import { MARKER, readMarker } from '../../../../src/transports/libp2p/stack/marker.ts'
import { makeCertificate } from '../../../support/certificate.ts'
import { timeoutSignal } from '../../../support/stopwatch.ts'
import { waitFor } from '../../../support/wait-for.ts'
import { portOf, startRegistry, untilOneCluster } from '../dialling/started-registries.ts'

const host = '127.0.0.1'
const ignore = () => undefined
const closed = (socket: Socket) =>
  new Promise((resolve) => socket.on('error', ignore).resume().on('close', resolve))

/** A port that passes the connections with the marker to `take`. */
async function listen(take: (socket: Socket) => void) {
  const server = createServer((socket) => {
    onTestFinished(() => void socket.destroy())
    readMarker(socket.on('error', ignore), (isMarked) => (isMarked ? take(socket) : socket.destroy()))
  })
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => void server.close())
  return { host, port: (server.address() as AddressInfo).port }
}

async function withListener() {
  const listener = new KeyedListener()
  const invite = (signal = new AbortController().signal) => {
    const { key, socket } = listener.invite(signal)
    const state = { key, socket, isAccepted: false }
    socket.then(() => (state.isAccepted = true), ignore)
    return state
  }
  return { invite, to: await listen((socket) => listener.take(socket)) }
}

async function dialAs(port: number, options: tls.ConnectionOptions) {
  const socket = connect(port, host).on('error', ignore)
  await new Promise((sent) => socket.write(MARKER, sent))
  return tls.connect({ socket, rejectUnauthorized: false, ...options }).on('error', ignore)
}

const withKey = (key: Buffer): tls.ConnectionOptions => ({
  ciphers: 'TLS_AES_128_GCM_SHA256',
  pskCallback: () => ({ identity: key.toString('hex', 0, 16), psk: key.subarray(16) }),
})

describe('the listener', () => {
  test('lets in one socket for a key', async () => {
    const { invite, to } = await withListener()
    const [invitation, other] = [invite(), invite()]
    const near = await dialWithKey(to, invitation.key, timeoutSignal(10_000))
    near.end('hello')
    expect(String(await once(await invitation.socket, 'data'))).toBe('hello')
    await expect(dialWithKey(to, invitation.key, timeoutSignal(10_000))).rejects.toThrow()
    expect(other.isAccepted).toBe(false)
  })

  test('lets in only one of two handshakes that use a key at the same time', async () => {
    const { invite, to } = await withListener()
    const { key } = invite()
    const sockets = await Promise.all([1, 2].map(() => dialAs(to.port, withKey(key))))
    await Promise.any(sockets.map(closed))
    expect(sockets.filter(({ destroyed }) => destroyed)).toHaveLength(1)
  })

  test('refuses a key that has expired', async () => {
    const { invite, to } = await withListener()
    const controller = new AbortController()
    const [{ key, socket }] = [invite(controller.signal), invite()]
    controller.abort(new Error('expired'))
    await expect(socket).rejects.toThrow('expired')
    await expect(dialWithKey(to, key, timeoutSignal(10_000))).rejects.toThrow()
  })

  test.each<[string, (key: Buffer) => tls.ConnectionOptions]>([
    ['no key', () => ({})],
    [
      'the name of a key, and another secret',
      (key) => withKey(Buffer.concat([key.subarray(0, 16), randomBytes(32)])),
    ],
    ['the key in TLS 1.2', (key) => ({ ...withKey(key), maxVersion: 'TLSv1.2', ciphers: 'PSK' })],
  ])('refuses %s, and the key stays valid', async (_, optionsOf) => {
    const { invite, to } = await withListener()
    const invitation = invite()
    await closed(await dialAs(to.port, optionsOf(invitation.key)))
    expect(invitation.isAccepted).toBe(false)
    await dialWithKey(to, invitation.key, timeoutSignal(10_000))
    await invitation.socket
  })

  test('refuses the session of an earlier socket', async () => {
    const { invite, to } = await withListener()
    const [first, second] = [invite(), invite()]
    const member = await dialAs(to.port, withKey(first.key))
    const tickets: Buffer[] = []
    member.on('session', (ticket: Buffer) => tickets.push(ticket))
    ;(await first.socket).write('after the tickets')
    await once(member, 'data')
    for (const session of [...tickets, member.getSession()!]) {
      const stranger = await dialAs(to.port, { session })
      const onSecure = vi.fn()
      await closed(stranger.on('secureConnect', onSecure))
      expect(onSecure).not.toHaveBeenCalled()
    }
    expect(second.isAccepted).toBe(false)
  })
})

describe('the dialler', () => {
  test('refuses a server that has a trusted certificate and no key, also if checks are turned off', async () => {
    const { cert, key } = await makeCertificate('IP:127.0.0.1,DNS:localhost')
    const trusted = tls.getCACertificates()
    tls.setDefaultCACertificates([cert])
    vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0')
    onTestFinished(() => {
      tls.setDefaultCACertificates(trusted)
      vi.unstubAllEnvs()
    })
    const server = tls.createServer({ cert, key }, (socket) => socket.on('error', ignore))
    const to = await listen((socket) => server.emit('connection', socket))
    await once(await dialAs(to.port, { rejectUnauthorized: true }), 'secureConnect')
    await expect(dialWithKey(to, randomBytes(KEY_BYTES), timeoutSignal(10_000))).rejects.toThrow(
      'certificate',
    )
  })

  test('gives up when its signal aborts, and closes the connection', async () => {
    const controller = new AbortController()
    const ended = Promise.withResolvers()
    const to = await listen((socket) => {
      ended.resolve(closed(socket))
      controller.abort()
    })
    await expect(dialWithKey(to, randomBytes(KEY_BYTES), controller.signal)).rejects.toThrow()
    await ended.promise
  })
})

describe('the port of a node', () => {
  test('tells the marker from other bytes, however they are cut', async () => {
    const results: [boolean, string][] = []
    const server = createServer((socket) =>
      readMarker(
        socket,
        (isMarked) => void socket.toArray().then((rest) => results.push([isMarked, rest.join('')])),
      ),
    )
    await once(server.listen(0, host), 'listening')
    onTestFinished(() => void server.close())
    for (const second of [`${MARKER.toString('latin1', 9)}rest`, 'other']) {
      const socket = connect((server.address() as AddressInfo).port, host)
      const [far] = (await once(server, 'connection')) as [Socket]
      socket.write(MARKER.subarray(0, 9))
      await once(far, 'data')
      await closed(socket.end(second))
    }
    await waitFor(() =>
      expect(results).toEqual([
        [true, 'rest'],
        [false, '\0rollcallother'],
      ]),
    )
  })

  test('closes strangers above the limit of the gate, and all others when the node closes', async () => {
    const warnings: string[] = []
    const node = await startRegistry({ maxPendingConnections: 5, maxHandshakesPerSecond: 1_000 }, warnings)
    const strangers = Array.from({ length: 20 }, () => connect(portOf(node), host))
    const ends = strangers.map(closed)
    for (const stranger of strangers) stranger.write(MARKER.subarray(0, 15))
    await waitFor(() => expect(strangers.filter(({ destroyed }) => !destroyed)).toHaveLength(5))
    await untilOneCluster([node, await startRegistry({ join: node.addresses })])
    await node.close()
    await Promise.all(ends)
  })
})
