import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { Server } from 'socket.io'
import { expect, onTestFinished } from 'vitest'
import type * as Rollcall from '../../src/index.ts'
import type * as SocketIo from '../../src/pubsub/socket-io/index.ts'
import { addSite, APP, idsOf, NEVER_MS, seat, type Ack } from '../pubsub/socket-io/sockets/sites.ts'
import { parser } from '../pubsub/socket-io/v8-parser.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { testWithRelease } from './release.ts'

/** A released server and a present one. Each has one client. */
async function startBoth(project: string) {
  const require = createRequire(`${project}/`)
  const tracker = await (require('rollcall') as typeof Rollcall).createTracker({ cluster: CLUSTER })
  onTestFinished(() => tracker.close())
  const adapter = (require('rollcall/socket.io') as typeof SocketIo).createAdapter(tracker, APP)
  const http = createServer()
  const io = new Server(http, { adapter })
  onTestFinished(() => io.close())
  await once(http.listen(0, '127.0.0.1'), 'listening')
  await adapter.pubsub.whenReady()
  const old = {
    tracker,
    io,
    parser: undefined,
    url: `http://127.0.0.1:${(http.address() as AddressInfo).port}`,
  }
  return [await seat(old), await seat(await addSite(old, APP))] as const
}

testWithRelease(
  'adapters of both versions share their events and requests, in both directions',
  async (project) => {
    const [old, present] = await startBoth(project)
    for (const [from, to] of [
      [old, present],
      [present, old],
    ] as const) {
      const { io } = from
      const value = { text: 'grüße', list: [Buffer.of(1)] }
      to.log.length = 0
      io.in(to.socket.id).socketsJoin('red')
      io.emit('all', 1)
      io.to('red').emit('room', value)
      io.except('red').emit('nobody')
      io.socketsLeave('red')
      io.to('red').emit('nobody')
      io.to(to.socket.id).emit('last')
      await expect.poll(() => to.log).toEqual([['all', 1], ['room', value], ['last']])

      to.client.on('ask', (ack: Ack) => ack(value))
      expect(await io.to(to.socket.id).timeout(NEVER_MS).emitWithAck('ask')).toEqual([value])
      expect(await io.to('empty').timeout(NEVER_MS).emitWithAck('ask')).toEqual([])
      expect(await io.of(`/${from.socket.id}`).timeout(NEVER_MS).fetchSockets()).toEqual([])
      to.io.on('echo', (given: unknown, ack: Ack) => ack(given))
      expect(await io.serverSideEmitWithAck('echo', value)).toEqual([value])
      expect(idsOf(await io.fetchSockets())).toEqual(idsOf([from.socket, to.socket]))

      to.socket.data = 1n
      await expect(io.fetchSockets()).rejects.toThrow(
        /cannot send its answer: .*BigInt|cannot send the socket .*BigInt/,
      )
      to.socket.data = {}
    }
    expect(present.warnings).toEqual([])
  },
)

testWithRelease('a released adapter ignores a packet in the encoding of a parser', async (project) => {
  const [old] = await startBoth(project)
  const custom = await seat(await addSite(old, { parser }))
  const after = new Promise((resolve) => old.io.on('after', resolve))
  custom.io.emit('line', 1n)
  custom.io.serverSideEmit('after')
  await after
  old.io.emit('last', 1)
  await expect
    .poll(() => [old.log, custom.log])
    .toEqual([
      [['last', 1]],
      [
        ['line', 1n],
        ['last', 1],
      ],
    ])
})

testWithRelease(
  'a released adapter stops waiting for a present one that closes Socket.IO',
  async (project) => {
    const [old, present] = await startBoth(project)
    present.io.on('close', () => void present.io.close())
    const answers = [
      old.io.to(present.socket.id).timeout(NEVER_MS).emitWithAck('unanswered'),
      old.io.serverSideEmitWithAck('close'),
    ]
    expect(await Promise.all(answers)).toEqual([[], []])
  },
)
