import { Server, type Socket as ServerSocket } from 'socket.io'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createRegistry } from '../../../../src/index.ts'
import { createPubSub } from '../../../../src/pubsub/index.ts'
import { createAdapter } from '../../../../src/pubsub/socket-io/index.ts'
import { Fleet } from '../../../processes/fleet.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { onUnix } from '../../../support/systems.ts'
import type { ChildCommands } from './child.ts'
import { startSite } from './site.ts'
import { addSite, APP, idsOf, NEVER_MS, seat, startNode, startThree, visit, type Ack } from './sites.ts'

describe('a broadcast', () => {
  test('reaches the clients that its rooms, exceptions and flags choose, once', async () => {
    const { all, io, logs } = await startThree()
    const [a, b, c] = all
    await Promise.all([a.socket.join('red'), b.socket.join(['red', 'blue']), c.socket.join(7 as never)])
    io.emit('all')
    io.to('red').to('blue').emit('rooms')
    io.except('blue').emit('except')
    io.to('red').except('blue').emit('both')
    io.local.emit('local')
    io.to(c.socket.id).emit('single')
    io.to(7 as never).emit('number')
    io.to('empty').emit('nobody')
    a.socket.broadcast.emit('others')
    expect((await logs()).map((log) => log.join(' '))).toEqual([
      'all rooms except both local',
      'all rooms others',
      'all except single number others',
    ])
  })

  test('gives all clients the same values, also binary ones', async () => {
    const { io, logs } = await startThree()
    const file = { name: 'grüße', pages: [Uint8Array.of(1, 2), { cover: new ArrayBuffer(1) }] }
    io.emit('file', 1, Buffer.of(3), file, new Date(0), undefined)
    const pages = [Buffer.of(1, 2), { cover: Buffer.of(0) }]
    const event = ['file', 1, Buffer.of(3), { ...file, pages }, '1970-01-01T00:00:00.000Z', null]
    expect(await logs()).toEqual([[event], [event], [event]])
  })

  test('keeps its place among the other calls of its server', async () => {
    const { all, io, logs } = await startThree()
    io.socketsJoin('red')
    io.to('red').emit('first')
    all[0].socket.emit('second')
    io.timeout(1).emit('third', () => {})
    io.socketsLeave('red')
    io.to('red').emit('nobody')
    const names = (await logs()).map((log) => log.map(([name]) => name).join(' '))
    expect(names).toEqual(['first second third', 'first third', 'first third'])
  })

  test('throws if it is too large, and reaches nobody', async () => {
    const { io, logs } = await startThree()
    const tooLarge = expect.objectContaining({ code: 'ROLLCALL_LIMIT_EXCEEDED' }) as Error
    const bytes = Buffer.alloc(5 * 1024 * 1024)
    expect(() => io.emit('file', bytes)).toThrow(tooLarge)
    expect(() => io.serverSideEmit('file', bytes)).toThrow(tooLarge)
    await expect(io.timeout(1).emitWithAck('file', bytes)).rejects.toThrow(tooLarge)
    await expect(io.serverSideEmitWithAck('file', bytes)).rejects.toThrow(tooLarge)
    io.emit('text', 'ü'.repeat(1e6))
    expect((await logs()).map((log) => log.map(([, text]) => (text as string).length))).toEqual([
      [1e6],
      [1e6],
      [1e6],
    ])
  })
})

test('a burst above the queue of the pubsub does not throw: the rest is dropped for other servers, and logged', async () => {
  const { all, io } = await startThree()
  const [a, b] = all
  const text = 'x'.repeat(3_000_000)
  for (let count = 0; count < 15; count++) io.to([a.socket.id, b.socket.id]).emit('line', count, text)
  await expect.poll(() => a.log.length).toBe(15)
  await expect
    .poll(() => b.log.slice(0, 10).map(([, count]) => count))
    .toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
  expect(a.warnings).toContainEqual(expect.stringContaining('dropped 4 messages'))
})

describe('acknowledgements', () => {
  test('come from each client, also binary and empty ones', async () => {
    const { all, io } = await startThree()
    const clients = [...all, await seat(all[1])].map(({ client }) => client)
    const answers = [1, Buffer.of(2), { deep: [Buffer.of(3)] }, undefined]
    for (const [at, client] of clients.entries())
      client.on('ask', (ack: Ack) => (at < 3 ? ack(answers[at]) : ack()))
    const got: unknown = await io.timeout(NEVER_MS).emitWithAck('ask')
    expect(got).toHaveLength(4)
    expect(got).toEqual(expect.arrayContaining(answers))
    expect(await io.to('empty').timeout(NEVER_MS).emitWithAck('ask')).toEqual([])
    expect(await io.local.timeout(NEVER_MS).emitWithAck('ask')).toEqual([1])
  })

  test('time out with those that have come, if a client does not answer', async () => {
    const { all, io } = await startThree()
    for (const silent of [0, 2]) {
      for (const [at, { client }] of all.entries())
        client.off('ask').on('ask', (ack: Ack) => at === silent || ack('here'))
      await expect(io.timeout(1_500).emitWithAck('ask')).rejects.toMatchObject({
        responses: ['here', 'here'],
      })
    }
  })
})

test('socketsJoin, socketsLeave and disconnectSockets act on the chosen sockets of all servers', async () => {
  const { all, io, logs } = await startThree()
  const [a, b, c] = all
  const roomsOf = ({ rooms, id }: ServerSocket) => [...rooms].filter((room) => room !== id).join(' ')
  io.socketsJoin(['all', 'most'])
  io.in(b.socket.id).socketsJoin('one')
  io.except('one').socketsJoin('rest')
  io.local.socketsJoin('local')
  io.in('one').socketsLeave('most')
  io.local.socketsLeave('all')
  await logs()
  expect(all.map(({ socket }) => roomsOf(socket))).toEqual(['most rest local', 'all one', 'all most rest'])

  const reasons = all.map(({ client }) => new Promise((resolve) => client.once('disconnect', resolve)))
  io.in('one').disconnectSockets()
  await reasons[1]
  expect([a.socket.connected, c.socket.connected]).toEqual([true, true])
  io.disconnectSockets(true)
  expect(c.socket.conn.readyState).toBe('open')
  expect(a.socket.connected).toBe(false)
  expect(new Set(await Promise.all(reasons))).toEqual(new Set(['io server disconnect']))
  await expect.poll(() => c.socket.conn.readyState).toBe('closed')
})

describe('fetchSockets', () => {
  test('returns the chosen sockets of all servers, and they work', async () => {
    const { all, io } = await startThree()
    const [a, b] = all
    b.socket.data = { picture: Buffer.of(1) }
    await b.socket.join('red')
    expect(idsOf(await io.fetchSockets())).toEqual(idsOf(all.map(({ socket }) => socket)))
    expect(await io.local.fetchSockets()).toEqual([a.socket])
    expect(await io.except('red').fetchSockets()).toHaveLength(2)

    const [remote, ...more] = await io.in('red').fetchSockets()
    expect(more).toEqual([])
    const { id, rooms, handshake } = b.socket
    expect(remote).toMatchObject({
      id,
      data: { picture: Buffer.of(1) },
      rooms,
      handshake: { issued: handshake.issued },
    })
    b.client.on('ask', (ack: Ack) => ack('here'))
    expect(await remote!.timeout(NEVER_MS).emitWithAck('ask')).toBe('here')
  })

  test('returns a list that is larger than the queue of the pubsub', async () => {
    const { all, io } = await startThree()
    const text = 'x'.repeat(3_000_000)
    for (let count = 0; count < 15; count++) (await seat(all[1])).socket.data = text
    const sockets = await io.timeout(60_000).fetchSockets()
    expect(sockets.filter(({ data }) => data === text)).toHaveLength(15)
  })

  test('names the socket that another server cannot send, and says why', async () => {
    const { all, io } = await startThree()
    const { socket, tracker } = await seat(all[1])
    const loop: unknown[] = []
    loop.push(loop)
    const cases = { BigInt: 1n, 'contains itself': loop, 'the limit is': Buffer.alloc(5 * 1024 * 1024) }
    for (const [reason, data] of Object.entries(cases)) {
      socket.data = data
      await expect(io.timeout(NEVER_MS).fetchSockets()).rejects.toMatchObject({
        code: 'ROLLCALL_CALL_FAILED',
        message: expect.stringMatching(
          `${tracker.id} cannot send the socket ${socket.id}: .*${reason}`,
        ) as string,
      })
    }
    expect(await io.except(socket.id).fetchSockets()).toHaveLength(3)
  })
})

describe('serverSideEmit', () => {
  test('reaches the other servers, and collects their answers', async () => {
    const { all, io, logs } = await startThree()
    const listeners = all.map((site) => {
      const listener = vi.fn()
      site.io.on('tell', listener).on('ask', (value: unknown, ack: Ack) => ack([value]))
      return listener
    })
    io.serverSideEmit('tell', 1, { bytes: Buffer.of(2) })
    await logs()
    const call = [1, { bytes: Buffer.of(2) }]
    expect(listeners.map(({ mock }) => mock.calls)).toEqual([[], [call], [call]])
    expect(await io.serverSideEmitWithAck('ask', Buffer.of(3))).toEqual([[Buffer.of(3)], [Buffer.of(3)]])
  })

  test('names the server that does not answer, and gives the other answers', async () => {
    const { all, io } = await startThree()
    all[1].io.on('ask', (ack: Ack) => ack('here'))
    await expect(io.serverSideEmitWithAck('ask')).rejects.toMatchObject({
      code: 'ROLLCALL_CALL_TIMEOUT',
      message: `timeout reached: no answer within 5000 ms from ${all[2].tracker.id}`,
      responses: ['here'],
    })
  })
})

describe('a namespace', () => {
  test('that only some servers have is kept apart, and waits for none of the others', async () => {
    const { all, io, logs } = await startThree()
    const admin = io.of('/admin')
    all[1].io.of('/admin').on('who', (ack: Ack) => ack('b'))
    const { client, log, socket } = await seat(all[1], '/admin')
    client.on('ask', (ack: Ack) => ack('here'))
    admin.emit('news')
    expect(await logs()).toEqual([[], [], []])
    expect(await admin.timeout(NEVER_MS).emitWithAck('ask')).toEqual(['here'])
    expect(log.map(([name]) => name)).toEqual(['news', 'ask'])
    expect(idsOf(await admin.timeout(NEVER_MS).fetchSockets())).toEqual([socket.id])
    expect(await admin.serverSideEmitWithAck('who')).toEqual(['b'])
  })

  test('that is dynamic knows the other servers from its first moment, also after it was cleaned up', async () => {
    const { all } = await startThree({ cleanupEmptyChildNamespaces: true })
    const [a, b] = all
    for (const { io } of all) {
      io.of(/^\/team-\d+$/).on('connection', async (socket) => {
        socket.broadcast.emit('joined')
        socket.emit('size', (await socket.nsp.timeout(NEVER_MS).fetchSockets()).length)
      })
    }
    const first = await seat(a, '/team-1')
    await expect.poll(() => first.log).toEqual([['size', 1]])
    for (let round = 0; round < 2; round++) {
      const { log, socket } = await seat(b, '/team-1')
      await expect.poll(() => log).toEqual([['size', 2]])
      first.socket.broadcast.emit('welcome')
      await expect.poll(() => log).toContainEqual(['welcome'])
      socket.disconnect()
      expect(await first.socket.nsp.timeout(NEVER_MS).fetchSockets()).toHaveLength(1)
    }
    expect(first.log).toEqual([['size', 1], ['joined'], ['joined']])
  })
})

describe('a server', () => {
  onUnix('signals')('that is killed delays no request, also none that is under way', async () => {
    const [a, b, c] = (await startThree()).all
    for (const { io } of [b, c]) io.on('who', (ack: Ack) => ack('parent'))
    const fleet = new Fleet<ChildCommands>(new URL('./child.ts', import.meta.url))
    onTestFinished(() => fleet.end())
    const child = fleet.spawn()
    const url = await child.ask('open', CLUSTER, a.tracker.addresses)
    const [fast, slow] = [await visit(url), await visit(url)]
    const asked = new Promise<Ack>((resolve) => fast.client.once('ask', resolve))
    b.client.on('ask', (ack: Ack) => ack('b'))
    const chosen = a.io.to([b.socket.id, fast.client.id!, slow.client.id!]).timeout(NEVER_MS)

    // This request gets the count of the child, and one of its two acknowledgements.
    const halfDone = chosen.emitWithAck('ask')
    const answer = await asked
    answer('fast')
    fast.client.disconnect()
    await expect.poll(() => chosen.fetchSockets()).toHaveLength(2)

    expect((await a.io.serverSideEmitWithAck('who')).sort()).toEqual(['child', 'parent', 'parent'])

    child.signal('SIGSTOP')
    await expect(chosen.timeout(100).fetchSockets()).rejects.toThrow('no answer within 100 ms')
    const requests = () =>
      Promise.all([
        chosen.emitWithAck('ask'),
        chosen.fetchSockets().then(idsOf),
        a.io.serverSideEmitWithAck('who'),
      ])
    const underWay = requests()
    await child.kill()
    expect(((await halfDone) as string[]).sort()).toEqual(['b', 'fast'])
    expect(await underWay).toEqual([['b'], [b.socket.id], ['parent', 'parent']])
    expect(await requests()).toEqual([['b'], [b.socket.id], ['parent', 'parent']])
    expect(await a.io.of('/').adapter.serverCount()).toBe(3)
  })

  test('that stops sends its last events, ends the requests to it, and then serves its own clients', async () => {
    const { all, io } = await startThree()
    const [a, b, c] = all
    b.io.on('ask', (ack: Ack) => ack('b'))
    const asked = new Promise((resolve) => c.io.on('ask', resolve))
    const answers = io.serverSideEmitWithAck('ask')
    const own = c.io.timeout(NEVER_MS).to(b.socket.id).emitWithAck('unanswered')
    const lateAck = (await asked) as Ack
    c.io.emit('last')
    await c.tracker.close()
    expect(await answers).toEqual(['b'])
    expect(await own).toEqual([])

    lateAck('late')
    c.io.emit('alone')
    expect(await c.io.fetchSockets()).toEqual([c.socket])
    await expect.poll(() => [a.log, c.log]).toEqual([[['last']], [['last'], ['alone']]])
    expect(c.warnings).toEqual([expect.stringContaining('dropped')])
  })

  test('that is closed delays nobody, and a new one can follow it on its node', async () => {
    const { all, io } = await startThree()
    const [a, b] = all
    expect(() => new Server({ adapter: createAdapter(b.tracker, APP) })).toThrow(
      'The namespace is "/": another Socket.IO server',
    )
    b.socket.on('disconnect', () => b.io.emit('left'))
    const old = b.io.of('/').adapter
    await b.io.close()
    await expect.poll(() => a.log).toEqual([['left']])
    expect(await io.timeout(NEVER_MS).fetchSockets()).toHaveLength(2)

    const next = await startSite(b.tracker)
    onTestFinished(() => next.io.close())
    await seat(next)
    await old.close()
    expect(await io.timeout(NEVER_MS).fetchSockets()).toHaveLength(3)
  })

  test('has nothing to do with adapters of another name, or with the pubsub of the program', async () => {
    const one = await seat(await addSite())
    const other = await seat(await addSite(one, { name: 'shop' }))
    await createPubSub(await startNode(one)).whenReady()
    for (const { io, socket } of [one, other]) {
      expect(await io.timeout(NEVER_MS).fetchSockets()).toEqual([socket])
      expect(await io.serverSideEmitWithAck('ask')).toEqual([])
    }
  })
})

test('io.adapter replaces the adapter of a running server', async () => {
  const { all, io, logs } = await startThree()
  const other = await addSite(all[0])
  other.io.adapter(createAdapter(other.tracker, APP))
  const { log } = await seat(other)
  expect(await io.timeout(NEVER_MS).fetchSockets()).toHaveLength(4)
  await logs()
  await expect.poll(() => log).toEqual([['end']])
})

test('createAdapter takes a registry, and refuses what is no node or no option', async () => {
  const registry = await createRegistry({ cluster: CLUSTER })
  onTestFinished(() => registry.close())
  expect(createAdapter(registry, APP).pubsub).toBe(createAdapter(registry.tracker, APP).pubsub)
  expect(() => createAdapter(Promise.resolve(registry) as never, APP)).toThrow(/await/)
  expect(() => createAdapter(registry, { key: 'shop' } as never)).toThrow(/key/)
  for (const nameless of [undefined, {}, { name: undefined }, { name: null }])
    expect(() => createAdapter(registry, nameless as never)).toThrow(
      expect.objectContaining({
        code: 'ROLLCALL_INVALID_OPTION',
        message: expect.stringContaining('name must name the application') as string,
      }),
    )
})
