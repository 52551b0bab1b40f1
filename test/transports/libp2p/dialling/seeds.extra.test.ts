import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { afterEach, describe, expect, test } from 'vitest'
import type { RollcallErrorCode } from '../../../../src/base/errors.ts'
import type { Libp2pTransportOptions } from '../../../../src/transports/libp2p/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { freePort } from '../../../support/free-port.ts'
import { bytes, createDefault, Recorder, until, type TestTransport } from '../harness.ts'
import { stayOffline } from '../offline.ts'

stayOffline()

const cleanups: (() => Promise<unknown>)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

interface Running extends TestTransport {
  readonly events: Recorder
  /** Number of dials so far. */
  dials(): number
}

/** Short back-off, so that tests see many attempts. */
const FAST = { maxBackoffMs: 100, dialTimeoutMs: 10_000 }

async function start(options: Libp2pTransportOptions = {}): Promise<Running> {
  const made = await createDefault({ ...FAST, ...options })
  const events = new Recorder()
  let dials = 0
  const dial = made.node.dial.bind(made.node)
  Object.assign(made.node, {
    dial: (...args: Parameters<typeof dial>) => {
      dials += 1
      return dial(...args)
    },
  })
  cleanups.push(() => made.transport.stop())
  await made.transport.start(events)
  return { ...made, events, dials: () => dials }
}

async function listen(server: Server): Promise<string> {
  const sockets = new Set<Socket>()
  server.on('connection', (socket: Socket) => {
    sockets.add(socket)
    socket.on('error', () => undefined)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  cleanups.push(async () => {
    for (const socket of sockets) socket.destroy()
    server.close()
    await once(server, 'close')
  })
  return `127.0.0.1:${String((server.address() as AddressInfo).port)}`
}

/** Checks that the seed is dialled again and again but reported once, and that the node still connects to others. */
async function expectReportedOnce(node: Running, code: RollcallErrorCode, attempts = 3): Promise<void> {
  await until('the seed is reported', () => node.events.problems.length > 0)
  const before = node.dials()
  await until('the seed is dialled again', () => node.dials() >= before + attempts, 15_000)
  expect(node.events.codes()).toEqual([code])
  const other = await start({ join: node.transport.addresses() })
  await until('the node still connects to others', () =>
    node.transport.neighbours().includes(other.transport.id),
  )
}

describe('a seed that is not a node of the cluster is reported once', () => {
  test('nothing listens there', async () => {
    const address = `127.0.0.1:${await freePort()}`
    const node = await start({ join: address })
    await expectReportedOnce(node, 'ROLLCALL_PEER_UNREACHABLE')
    expect(node.events.problems[0]).toMatchObject({ where: address })
  })

  test('a web server', async () => {
    const address = await listen(createHttpServer((_, response) => response.end('hello')))
    await expectReportedOnce(await start({ join: address }), 'ROLLCALL_PEER_REFUSED')
  })

  test('a server of another protocol', async () => {
    const address = await listen(createServer((socket) => socket.write('SSH-2.0-OpenSSH_9.6\r\n'.repeat(20))))
    await expectReportedOnce(await start({ join: address }), 'ROLLCALL_PEER_REFUSED')
  })

  test('a server that closes at once', async () => {
    const address = await listen(createServer((socket) => socket.end()))
    await expectReportedOnce(await start({ join: address }), 'ROLLCALL_PEER_REFUSED')
  })

  test('a server that sends nothing', async () => {
    const address = await listen(createServer())
    const node = await start({ join: address, dialTimeoutMs: 100 })
    await expectReportedOnce(node, 'ROLLCALL_PEER_UNREACHABLE')
  })

  test('a node of another cluster, which never becomes a neighbour', async () => {
    const other = await start({ cluster: 'other' })
    // It dials again after the grace period. On a busy machine, such a short one also ends connections to members.
    const node = await start({ join: other.transport.addresses(), memberGraceMs: 300 })
    await expectReportedOnce(node, 'ROLLCALL_PEER_REFUSED', 2)
    expect(node.events.links.filter((link) => link.endsWith(other.transport.id))).toEqual([])
    expect(other.events.links).toEqual([])
  })

  test('a name that does not resolve', async () => {
    const node = await start({ join: 'no-such-host.invalid:7400' })
    await until('the problem is reported', () => node.events.problems.length > 0)
    expect(node.events.codes()).toEqual(['ROLLCALL_PEER_UNREACHABLE'])
  })
})

describe('a secret', () => {
  const SECRET = 'correct horse battery staple'

  test('connects nodes that have it, and gossip and sync work', async () => {
    const a = await start({ secret: SECRET })
    const b = await start({ secret: new TextEncoder().encode(SECRET), join: a.transport.addresses() })
    await until(
      'the nodes are neighbours',
      () => a.transport.neighbours().length + b.transport.neighbours().length === 2,
    )
    await until('a receives a message from b', async () => {
      await b.transport.publish(bytes('hello'))
      return a.events.messages.length > 0
    })
    const near = await b.transport.open(a.transport.id, 'sync', AbortSignal.timeout(30_000))
    const reading = (async () => {
      await until('a sees the channel', () => a.events.channels.length > 0)
      let length = 0
      for await (const message of a.events.channels[0]!.channel.messages) length += message.length
      return length
    })()
    for (let n = 0; n < 40; n += 1) await near.send(new Uint8Array(512 * 1024))
    await near.close()
    expect(await reading).toBe(20 * 1024 * 1024)
    await a.events.channels[0]!.channel.close()
  })

  const OTHER = 'incorrect horse battery staple'
  const ADVICE = ': set the option secret to the same value on both nodes'

  test.each([
    [
      'both have different secrets',
      SECRET,
      OTHER,
      'another secret',
      'hung up at the first encrypted bytes, so it probably has another secret',
    ],
    [
      'only the seed has one',
      SECRET,
      undefined,
      'has no secret, but this node has one',
      'probably has a secret, but this node has none',
    ],
    [
      'only the other node has one',
      undefined,
      SECRET,
      'probably has a secret, but this node has none',
      'has no secret, but this node has one',
    ],
  ])('%s: both nodes report it at once, and only once', async (_name, ofSeed, ofNode, there, here) => {
    const withSecret = (secret?: string) => (secret === undefined ? {} : { secret })
    const a = await start(withSecret(ofSeed))
    for (let stranger = 0; stranger < 5; stranger += 1) {
      // A dial that waits for its time-out would be reported as unreachable.
      const b = await start({ ...withSecret(ofNode), join: a.transport.addresses() })
      await until('the refused node reports it', () => b.events.problems.length > 0)
      await until('the refused node dials again', () => b.dials() > 3)
      expect(b.events.codes()).toEqual(['ROLLCALL_PEER_REFUSED'])
      expect(b.events.problems[0]!.error.message).toContain(here + ADVICE)
      expect(b.transport.dials!()[0]!.lastFailure).toBe(`other-secret: the peer ${here}${ADVICE}`)
      expect(b.events.links).toEqual([])
      await b.transport.stop()
    }
    await until('the seed reports it', () => a.events.problems.length > 0)
    expect(a.events.codes()).toEqual(['ROLLCALL_PEER_REFUSED'])
    expect(a.events.problems[0]!.error.message).toContain(there + ADVICE)
    expect(a.events.links).toEqual([])
  })

  test('a web server is not reported as a node with another secret', async () => {
    const address = await listen(createHttpServer((_, response) => response.end('hello')))
    const node = await start({ secret: SECRET, join: address })
    await until('the seed is reported', () => node.events.problems.length > 0)
    expect(node.events.codes()).toEqual(['ROLLCALL_PEER_REFUSED'])
    expect(node.events.problems[0]!.error.message).toContain('it is not a rollcall node')
  })

  test('a seed that sends nothing is reported as silent', async () => {
    const address = await listen(createServer())
    const node = await start({ secret: SECRET, join: address, dialTimeoutMs: 60_000 })
    await until('the seed is reported', () => node.events.problems.length > 0)
    expect(node.events.codes()).toEqual(['ROLLCALL_PEER_UNREACHABLE'])
    expect(node.events.problems[0]!.error.message).toContain('accepted, but no data came in time')
  })

  test.each([{ secret: SECRET }, {}])(
    'a peer that sends nothing counts as slow, and is said to hang, not to be behind a firewall (%j)',
    async (access) => {
      const [node, other] = [await start({ ...access, dialTimeoutMs: 200 }), await start()]
      const [, port] = (await listen(createServer())).split(':')
      node.transport.learn(other.transport.id, [`/ip4/127.0.0.1/tcp/${port}`])
      await until('the dial is slow', () => node.transport.dials!()[0]?.isSlow === true)
      await until('the peer is reported', () => node.events.problems.length > 0)
      expect(node.events.problems[0]!.error.message).toContain('its process may hang')
    },
  )

  test('a seed that needs longer for its first bytes than a dial may take is reached by a later dial', async () => {
    const seed = await start({ secret: SECRET })
    const port = Number(/tcp\/(\d+)/.exec(seed.transport.addresses()[0]!)![1])
    const slow = createServer((socket) =>
      setTimeout(
        () => socket.pipe(connect(port, '127.0.0.1').on('error', () => socket.destroy())).pipe(socket),
        1_100,
      ),
    )
    const node = await start({ secret: SECRET, join: await listen(slow), dialTimeoutMs: 1_000 })
    await until('it has joined', () => node.transport.neighbours().length === 1)
  })

  test('a node that stops closes the connection of a dial that has had no answer', async () => {
    const server = createServer((socket) => socket.resume())
    const connection = new Promise<Socket>((resolve) => server.once('connection', resolve))
    const node = await start({ secret: SECRET, join: await listen(server) })
    const socket = await connection
    await once(socket, 'data')
    await node.transport.stop()
    await until('the connection is closed', () => socket.destroyed, 1_000)
  })

  test.each([
    [{ secret: SECRET }, /closed the connection without any data\)$/],
    [{}, /\(it closed the connection\)$/],
  ])('a proxy with nothing behind it is reported as seen (%j)', async (access, message) => {
    const address = await listen(createServer((socket) => socket.resume().end()))
    const node = await start({ ...access, join: address })
    await until('the seed is reported', () => node.events.problems.length > 0)
    expect(node.events.codes()).toEqual(['ROLLCALL_PEER_REFUSED'])
    expect(node.events.problems[0]!.error.message).toMatch(message)
  })

  test('a node without a secret does not report clients of other protocols', async () => {
    const node = await start()
    const port = Number(/tcp\/(\d+)/.exec(node.transport.addresses()[0]!)![1]!)
    // The first text is exactly as long as the first message of a node with a secret.
    for (const data of ['PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'GET / HTTP/1.1\r\n\r\n']) {
      const socket = connect(port, '127.0.0.1')
      socket.on('error', () => undefined)
      socket.end(data)
      socket.resume()
      await new Promise((resolve) => socket.once('close', resolve))
    }
    expect(node.events.problems).toEqual([])
  })
})

test('a node of another cluster is reported with both names, long before the grace period ends', async () => {
  const patient = { memberGraceMs: 100_000 }
  const other = await start({ ...patient, cluster: 'other' })
  const [address] = other.transport.addresses()
  const node = await start({ ...patient, cluster: 'mine', join: address! })
  await until('both nodes report it', () => [node, other].every(({ events }) => events.problems.length > 0))
  const reason =
    'the peer belongs to the cluster "other", and this node to "mine": compare the option cluster on both nodes'
  expect(node.events.problems).toMatchObject([
    { where: address, error: { code: 'ROLLCALL_PEER_REFUSED', message: reason } },
  ])
  expect(other.events.problems).toMatchObject([{ where: node.transport.id }])
  expect(node.transport.dials!()).toMatchObject([{ where: address, lastFailure: `refused: ${reason}` }])
})

describe('an address of this node in join is ignored', () => {
  const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`

  /**
   * Checks that only the dead seed is listed and reported. Waits for three dials, so that other failures have time to
   * show.
   */
  async function expectIgnored(node: Running, dead: string): Promise<void> {
    const failuresOf = () => node.transport.dials!().find(({ where }) => where === dead)?.failures ?? 0
    await until('the dead seed was dialled three times', () => failuresOf() >= 3)
    expect(node.transport.dials!().map(({ where }) => where)).toEqual([dead])
    expect(node.events.problems.map(({ where }) => where)).toEqual([dead])
  }

  /**
   * Checks that the node did not dial itself. All dials are failures of the dead seed, except one that may still run.
   */
  function expectNoOwnDial(node: Running): void {
    expect(node.dials()).toBeLessThanOrEqual((node.transport.dials!()[0]?.failures ?? 0) + 1)
  }

  test('the address where it listens, and the one that it advertises', async () => {
    const [own, dead] = [await freeAddress(), await freeAddress()]
    const advertise = 'node-1.invalid:7400'
    const node = await start({ listen: own, advertise, allowAnyone: true, join: [own, advertise, dead] })
    await expectIgnored(node, dead)
    expectNoOwnDial(node)
  })

  test('all names of the interface where it listens', async () => {
    const [own, dead] = [await freeAddress(), await freeAddress()]
    const port = own.split(':')[1]!
    const join = [`localhost:${port}`, `dns:localhost:${port}`, dead]
    const node = await start({ listen: `0.0.0.0:${port}`, join })
    await expectIgnored(node, dead)
    expectNoOwnDial(node)
  })

  test.each([
    ['', {}],
    [', also with a secret and an allow list', { secret: 'correct horse battery staple', allow: [] }],
  ])('an address that leads back to the node itself%s', async (_name, options) => {
    const own = await freeAddress()
    let connections = 0
    const forwarder = await listen(
      createServer((socket) => {
        connections += 1
        const onward = connect(Number(own.split(':')[1]), '127.0.0.1')
        onward.on('error', () => socket.destroy())
        socket.on('close', () => onward.destroy())
        socket.pipe(onward).pipe(socket)
      }),
    )
    const dead = await freeAddress()
    const node = await start({ ...options, listen: own, join: [forwarder, dead] })
    await until('the node has met itself', () => connections >= 2)
    await expectIgnored(node, dead)
  })
})

describe('a node that listens only on loopback', () => {
  const FOREIGN = '192.0.2.1:7400'
  const loopbackProblems = ({ events }: Running) =>
    events.problems.filter(({ error }) => error.code === 'ROLLCALL_LOOPBACK_ONLY')

  test('reports it at once, with its own address, when it joins a seed on another host', async () => {
    const node = await start({ join: FOREIGN })
    await until('it is reported', () => loopbackProblems(node).length > 0)
    const [address] = node.transport.addresses()
    expect(node.events.problems[0]).toMatchObject({
      where: address,
      error: { message: expect.stringMatching(/set listen.*advertise/) as string },
    })
  })

  test.each([
    ['it advertises another address', { advertise: '192.0.2.2:7400', allowAnyone: true, join: FOREIGN }],
    ['it listens on all interfaces', { listen: '0.0.0.0:0', join: FOREIGN }],
    ['all seeds are on this host', { join: ['127.0.0.1:1', 'localhost:1'] }],
  ])('reports nothing if %s', async (_name, options) => {
    const node = await start({ ...options, dialTimeoutMs: 100 })
    await until('the seeds were dialled', () => node.transport.dials!().length > 0)
    expect(loopbackProblems(node)).toEqual([])
  })
})

test('allow refuses all other nodes, in both directions', async () => {
  const friend = await start()
  const stranger = await start()
  const seeds = [friend, stranger].flatMap(({ transport }) => transport.addresses())
  const node = await start({ allow: [friend.transport.id], join: seeds })
  await until('the allowed node is connected', () => node.transport.neighbours().length === 1)
  const intruder = await start({ join: node.transport.addresses() })
  await until('the refused node reports it', () => intruder.events.problems.length > 0)
  await until('both are reported', () =>
    node.events.problems.some(({ where }) => where === intruder.transport.id),
  )
  expect(node.transport.neighbours()).toEqual([friend.transport.id])
  // On a busy machine, a dial can also time out before it is refused.
  const reasons = node.events.problems.filter(({ error }) => !/no answer within \d+ ms/.test(error.message))
  expect(new Set(reasons.map(({ error }) => error.code))).toEqual(new Set(['ROLLCALL_PEER_REFUSED']))
  // Each problem is reported once.
  const problems = node.events.problems.map(({ where, error: { code } }) => `${where} ${code}`)
  expect(new Set(problems).size).toBe(problems.length)
})

test('dns: every address of the name is dialled as a separate node', async () => {
  const a = await start()
  const port = /tcp\/(\d+)/.exec(a.transport.addresses()[0]!)![1]!
  const node = await start({ join: `dns:localhost:${port}` })
  await until('the nodes are neighbours', () => node.transport.neighbours().includes(a.transport.id))
})

test('a peer with another version of the sync protocol is reported with both versions', async () => {
  const a = await start()
  await a.node.unhandle(`/rollcall/${CLUSTER}/sync/2`)
  await a.node.handle(`/rollcall/${CLUSTER}/sync/3`, () => undefined, {})
  const node = await start({ join: a.transport.addresses() })
  await until('the problem is reported', () => node.events.problems.length > 0)
  expect(node.events.problems[0]).toMatchObject({
    where: a.transport.id,
    error: { code: 'ROLLCALL_PROTOCOL_MISMATCH', message: expect.stringContaining('version 3') as string },
  })
  expect(node.transport.neighbours()).toEqual([])
})

test('the node survives invalid data on its port', async () => {
  // It closes a handshake that does not go on after four such times.
  const node = await start({ dialTimeoutMs: 1_000 })
  const port = Number(/tcp\/(\d+)/.exec(node.transport.addresses()[0]!)![1]!)
  for (const data of [
    Buffer.alloc(65_536, 0xff),
    Buffer.from('GET / HTTP/1.1\r\n\r\n'),
    Buffer.from([0xff, 0xff, 0xff, 0xff, 0x0f]),
  ]) {
    const socket = connect(port, '127.0.0.1')
    socket.on('error', () => undefined)
    socket.write(data)
    await new Promise((resolve) => socket.once('close', resolve))
  }
  const other = await start({ join: node.transport.addresses() })
  await until('the node still connects to others', () =>
    node.transport.neighbours().includes(other.transport.id),
  )
})
