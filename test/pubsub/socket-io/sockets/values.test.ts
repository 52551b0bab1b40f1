import { Server } from 'socket.io'
import { describe, expect, test, vi } from 'vitest'
import { createAdapter } from '../../../../src/pubsub/socket-io/index.ts'
import { addSite, APP, NEVER_MS, seat, startNode, startThree, type Ack } from './sites.ts'

const nested = (depth: number, value: unknown): unknown =>
  Array.from({ length: depth }).reduce((inner) => [inner], value)

const coded = (code: string, text: string) =>
  expect.objectContaining({ code, message: expect.stringContaining(text) as string }) as Error

test('all clients get the same from odd values, with binary data beside them and without', async () => {
  const { io, logs } = await startThree()
  const values = [
    { toJSON: (key?: string) => `key ${key}` },
    { toJSON: () => new Date(0) },
    { toJSON: () => ({ toJSON: undefined, at: new Date(0) }) },
    { toJSON: () => Buffer.of(1) },
    Object.assign([1, 2], { toJSON: () => 'list' }),
    Object.assign([Buffer.of(1)], { toJSON: () => null }),
    Object.create({ inherited: Buffer.of(1) }) as object,
    JSON.parse('{"__proto__":{"own":1}}') as object,
    new SharedArrayBuffer(1),
    [
      Object('text'),
      Object(1),
      new Map([[1, 2]]),
      new Date(NaN),
      -0,
      Infinity,
      '\ud800',
      Symbol('x'),
      () => 1,
    ],
  ]
  for (const value of values) {
    io.emit('plain', value)
    io.emit('binary', value, Buffer.of(2))
  }
  io.emit('deep', nested(900, 1))
  const [near, ...far] = await logs()
  expect(near).toHaveLength(2 * values.length + 1)
  expect(far).toStrictEqual([near, near])
})

test('a value that cannot be sent throws to the caller, and reaches nobody', async () => {
  const { io, logs } = await startThree()
  const loop: Record<string, unknown> = {}
  loop['self'] = loop
  const cases: [string, unknown][] = [
    ['BigInt', 1n],
    ['contains itself', loop],
    ['1000 levels', nested(1_000, 1)],
    ['Blob', new Blob(['text'])],
    ['Blob', new File(['text'], 'name')],
    ['no luck', { toJSON: () => expect.fail('no luck') }],
  ]
  for (const [reason, value] of cases) {
    const error = coded('ROLLCALL_INVALID_ARGUMENT', reason)
    expect(() => io.emit('value', value)).toThrow(error)
    expect(() => io.to('empty').emit('value', Buffer.of(1), value)).toThrow(error)
    expect(() => io.serverSideEmit('value', value)).toThrow(error)
    await expect(io.timeout(1).emitWithAck('value', value)).rejects.toThrow(error)
  }
  for (const operator of [io.local, io.local.to('empty')]) {
    expect(() => operator.emit('value', 1n)).toThrow('BigInt')
    await expect(operator.timeout(1).emitWithAck('value', 1n)).rejects.toThrow('BigInt')
  }
  expect(await logs()).toEqual([[], [], []])
})

test('the error of a local listener reaches the caller, and leaves no rejection behind', async () => {
  const { all, io } = await startThree()
  const fail = () => expect.fail('of the listener')
  all[0].socket.onAnyOutgoing(fail).once('disconnect', fail)
  io.of('/').adapter.once('join-room', fail).once('leave-room', fail)
  expect(() => io.emit('line')).toThrow('of the listener')
  const timedOut = new Promise((resolve) => {
    expect(() => io.timeout(1).emit('ask', resolve)).toThrow('of the listener')
  })
  expect(() => io.socketsJoin('red')).toThrow('of the listener')
  expect(() => io.socketsLeave('red')).toThrow('of the listener')
  expect(() => io.disconnectSockets()).toThrow('of the listener')
  await timedOut
})

test('a server with nobody in the room does not parse the event', async () => {
  const { all, io, logs } = await startThree()
  const rooms = ['red', 'grün\u007f', 'x'.repeat(300)]
  await all[1].socket.join(rooms)
  using parse = vi.spyOn(JSON, 'parse')
  io.to(['empty', 'void']).emit('unheard')
  io.of('/other').emit('unheard')
  for (const room of rooms) io.to(['empty', room]).emit('heard')
  expect((await logs()).map((log) => log.length)).toEqual([0, 3, 0])
  expect(parse.mock.calls.filter(([text]) => text.includes('unheard'))).toEqual([])
})

test('a server that does not show its options is refused at the start', async () => {
  const adapter = createAdapter(await startNode(), APP)
  expect(() => adapter({ name: '/', server: {} })).toThrow(coded('ROLLCALL_PACKAGE_MISMATCH', '4.6'))
  expect(await new Server({ adapter, parser: undefined }).fetchSockets()).toEqual([])
})

describe('connectionStateRecovery', () => {
  test('changes no event', async () => {
    const { all, io, logs } = await startThree({ connectionStateRecovery: {} })
    const [a, b] = all
    io.emit('all', 1)
    io.local.emit('local', 2)
    io.to(b.socket.id).emit('far', 3)
    a.socket.emit('own', 4)
    expect((await logs()).map((log) => log.map((event) => JSON.stringify(event)).join(' '))).toEqual([
      '["all",1] ["local",2] ["own",4]',
      '["all",1] ["far",3]',
      '["all",1]',
    ])

    for (const { client } of all) client.on('ask', (...values: unknown[]) => (values.pop() as Ack)(values))
    expect(await io.timeout(NEVER_MS).emitWithAck('ask', 5)).toEqual([[5], [5], [5]])
    await logs()

    await b.socket.join(a.socket.id)
    expect(await a.socket.emitWithAck('ask', 6)).toEqual([6])
    const large = 'x'.repeat(5 * 1024 * 1024)
    a.socket.emit('large', large)
    io.to(a.socket.id).emit('room')
    expect((await logs()).map((log) => log.map(([name]) => name).join(' '))).toEqual([
      'ask large room',
      'room',
      '',
    ])
    for (const operator of [io, io.to(b.socket.id), io.to([a.socket.id, 'red'])])
      expect(() => operator.emit('large', large)).toThrow(coded('ROLLCALL_LIMIT_EXCEEDED', 'limit'))
    expect(() => a.socket.emit('blob', new Blob([]))).toThrow('Blob')
  })

  test('is logged once, and only if it is set', async () => {
    const site = await addSite(undefined, { connectionStateRecovery: {} })
    site.io.of('/other')
    await seat(site)
    expect(site.warnings).toEqual([
      expect.stringContaining('connectionStateRecovery of Socket.IO has no effect'),
    ])

    const { io, socket, warnings } = await seat(await addSite(site))
    expect(() => io.to(socket.id).emit('large', Buffer.alloc(5 * 1024 * 1024))).toThrow('limit')
    expect(warnings).toEqual([])
  })
})
