import type { Server, Socket } from 'socket.io'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Fleet } from '../../../processes/fleet.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import type { ChildCommands } from './child.ts'
import { startSite } from './site.ts'
import { addSite, NEVER_MS, seat, startThree, type Ack } from './sites.ts'

const callbacksOf = (socket: Socket) => (Reflect.get(socket, 'acks') as Map<number, unknown>).size

/** Counts the timers of `NEVER_MS` that are set from now on, and not cleared. Each would keep the process alive. */
function watchTimers() {
  const [set, clear] = [vi.spyOn(globalThis, 'setTimeout'), vi.spyOn(globalThis, 'clearTimeout')]
  onTestFinished(() => [set, clear].forEach((spy) => spy.mockRestore()))
  return () => {
    const cleared = new Set<unknown>(clear.mock.calls.flat())
    return set.mock.results.filter(
      ({ value }, at) => set.mock.calls[at]![1] === NEVER_MS && !cleared.has(value),
    ).length
  }
}

describe('a server that closes Socket.IO', () => {
  test('counts as gone for the acknowledgements of its clients, and those that came are kept', async () => {
    const { all, io } = await startThree()
    const [a, b, c] = all
    const fast = await seat(c)
    for (const { client } of [a, b, fast]) client.on('ask', (ack: Ack) => ack('here'))
    const acknowledged = new Promise((resolve) => fast.socket.on('acknowledged', resolve))
    fast.client.on('ask', () => fast.client.emit('acknowledged'))
    const timers = watchTimers()
    const answers = io.timeout(NEVER_MS).emitWithAck('ask')
    await acknowledged
    await c.io.close()
    expect(await answers).toEqual(['here', 'here', 'here'])
    expect(timers()).toBe(0)
  })

  test('counts as gone for serverSideEmit, also while it handles the event', async () => {
    const { all, io } = await startThree()
    const [, b, c] = all
    b.io.on('ask', (ack: Ack) => ack('b')).on('close', (ack: Ack) => ack('b'))
    c.io.on('close', () => void c.io.close())
    const answers = [io.serverSideEmitWithAck('ask'), io.serverSideEmitWithAck('close')]
    expect(await Promise.all(answers)).toEqual([['b'], ['b']])
  })

  test('still owes the answers of its other namespaces, if it closes only one', async () => {
    const { all, io } = await startThree({ cleanupEmptyChildNamespaces: true })
    const [, b, c] = all
    b.io.of(/^\/team$/)
    const member = await seat(b, '/team')
    member.client.on('ask', () => member.client.disconnect())
    c.io.on('who', (ack: Ack) => ack('c'))
    const asked = new Promise<Ack>((resolve) => b.io.on('who', resolve))
    const names = io.serverSideEmitWithAck('who')
    expect(await io.of('/team').timeout(NEVER_MS).emitWithAck('ask')).toEqual([])
    const answer = await asked
    answer('b')
    expect(await names).toEqual(['c', 'b'])
  })
})

describe('acknowledgements', () => {
  test('that time out are freed on every server', async () => {
    const { all, io } = await startThree()
    const [remote] = await io.in(all[2].socket.id).fetchSockets()
    await Promise.allSettled([
      io.timeout(50).emitWithAck('unanswered'),
      remote!.timeout(50).emitWithAck('unanswered'),
      new Promise((resolve) => io.emit('unanswered', resolve)),
    ])
    await expect.poll(() => all.map(({ log }) => log.length)).toEqual([2, 2, 3])
    await expect.poll(() => all.map(({ socket }) => callbacksOf(socket))).toEqual([0, 0, 0])
  })

  test('that have come leave no timer, and come only from the chosen clients', async () => {
    const { all, io } = await startThree()
    for (const [at, { client }] of all.entries()) client.on('ask', (ack: Ack) => ack(at))
    await Promise.all(all.map(async ({ socket }) => socket.join('red')))
    await seat(all[1])
    const timers = watchTimers()
    expect(await io.to('red').except(all[2].socket.id).timeout(NEVER_MS).emitWithAck('ask')).toEqual(
      expect.arrayContaining([0, 1]),
    )
    expect(all[2].log).toEqual([])
    expect(await io.to('red').except('red').timeout(NEVER_MS).emitWithAck('ask')).toEqual([])
    expect(timers()).toBe(0)
  })

  test('that are open leave no timer on a server whose node closes', async () => {
    const { all, io } = await startThree()
    const timers = watchTimers()
    const asked = new Promise((resolve) => all[1].client.once('ask', resolve))
    const answers = io.to(all[1].socket.id).timeout(NEVER_MS).emitWithAck('ask')
    await asked
    await all[1].tracker.close()
    await answers
    expect(timers()).toBe(0)
  })

  test('for a server that has left are no loss', async () => {
    const { all, io } = await startThree()
    const [a, b] = all
    const asked = new Promise<Ack>((resolve) => b.client.once('ask', resolve))
    io.to(b.socket.id)
      .timeout(NEVER_MS)
      .emit('ask', () => undefined)
    const ack = await asked
    await a.tracker.close()
    await expect.poll(() => b.io.of('/').adapter.serverCount()).toBe(2)
    ack('late')
    await expect.poll(() => callbacksOf(b.socket)).toBe(0)
    expect(b.tracker.diagnostics().pubsub.dropped).toBe(0)
  })

  test('that are too large are logged with their server, and the others still come', async () => {
    const { all, io } = await startThree({ maxHttpBufferSize: 1e7 })
    const [a, b, c] = all
    const large = await seat(b)
    large.client.on('ask', (ack: Ack) => ack(Buffer.alloc(5 * 1024 * 1024)))
    const asked = [a, b, c].map(({ client }) => new Promise<Ack>((resolve) => client.once('ask', resolve)))
    const answers = io.timeout(3_000).emitWithAck('ask')
    await expect.poll(() => b.warnings).toEqual([expect.stringMatching(/acknowledgement.*the limit is/)])
    for (const ack of await Promise.all(asked)) ack('here')
    await expect(answers).rejects.toMatchObject({ responses: ['here', 'here', 'here'] })
  })
})

test('serverSideEmit says why another server cannot send its answer', async () => {
  const { all, io } = await startThree()
  all[1].io.on('ask', (ack: Ack) => ack(1n))
  await expect(io.serverSideEmitWithAck('ask')).rejects.toMatchObject({
    code: 'ROLLCALL_CALL_FAILED',
    message: expect.stringMatching(`${all[1].tracker.id} cannot send its answer: .*BigInt`) as string,
  })
})

test('a long list of sockets does not wait for a third server that is behind', async () => {
  const a = await addSite()
  const b = await addSite(a)
  for (let count = 0; count < 3; count++) (await seat(b)).socket.data = 'x'.repeat(1_100_000)
  const fleet = new Fleet<ChildCommands>(new URL('./child.ts', import.meta.url))
  onTestFinished(() => fleet.end())
  await fleet.spawn().ask('open', CLUSTER, a.tracker.addresses)
  for (let count = 0; count < 30_000; count++) b.io.serverSideEmit('work')
  expect(await a.io.timeout(15_000).fetchSockets()).toHaveLength(3)
})

test('serverCount leaves out a server that has closed Socket.IO, until a new one runs on its node', async () => {
  const { all, io } = await startThree()
  const [a, b, c] = all
  const countOf = (server: Server) => server.of('/').adapter.serverCount()
  c.io.of('/other')
  await c.io.close()
  await expect.poll(() => countOf(io)).toBe(2)
  expect(await countOf((await addSite(a)).io)).toBe(3)
  for (const { client } of [a, b]) client.on('ask', (ack: Ack) => ack(1))
  for (const server of [io, c.io]) expect(await server.timeout(NEVER_MS).emitWithAck('ask')).toEqual([1, 1])

  const next = await startSite(c.tracker)
  await expect.poll(() => countOf(io)).toBe(4)
  await next.io.close()
  await expect.poll(() => countOf(io)).toBe(3)
})
