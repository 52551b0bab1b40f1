import { Server } from 'socket.io'
import { expect, test } from 'vitest'
import type { RollcallError } from '../../../src/index.ts'
import { createAdapter } from '../../../src/pubsub/socket-io/index.ts'
import { cluster, simulate } from '../../../src/testing/index.ts'
import { effort } from '../../support/effort.ts'
import { heapGrowth } from '../../support/heap-used.ts'
import { parser } from './v8-parser.ts'

const BATCH = 1_000
const BATCHES = effort(100, 10)
const LIMIT = 300_000

test('nothing stays of requests that have succeeded, failed or timed out, or of closed namespaces', () =>
  simulate({ seed: 1, record: [] }, async (net) => {
    const adapters = (await cluster(2, { net })).map(({ tracker }) => createAdapter(tracker, { name: 'app' }))
    const [asking, answering] = adapters.map((adapter) => new Server({ adapter }))
    answering.on('ask', (isValid, ack: (value: unknown) => void) => ack(isValid ? Buffer.of(1) : 1n))
    await net.run(5_000)
    let names = 0
    const repeat = (request: () => unknown) => Promise.allSettled(Array.from({ length: BATCH }, request))
    async function work() {
      for (let batch = 0; batch < BATCHES; batch++) {
        const late = repeat(() => asking.timeout(1).fetchSockets())
        const results = Promise.all([
          late,
          repeat(() => asking.serverSideEmitWithAck('ask', false)),
          repeat(() => asking.serverSideEmitWithAck('ask', true)),
          repeat(() => asking.to(`${names++}`).emit('line', Buffer.of(1))),
          repeat(async () => asking.emit('line', await Promise.resolve(1n))),
          repeat(() => asking.timeout(60_000).emitWithAck('ask')),
          repeat(() => adapters[0]({ name: `/${names++}`, server: asking }).close()),
        ])
        await late
        await net.run(1_000)
        const outcomes = (await results).map((all) => [
          ...new Set(
            all.map((each) => (each.status === 'rejected' ? (each.reason as RollcallError).code : 'ok')),
          ),
        ])
        expect(outcomes.flat()).toEqual([
          'ROLLCALL_CALL_TIMEOUT',
          'ROLLCALL_CALL_FAILED',
          'ok',
          'ok',
          'ROLLCALL_INVALID_ARGUMENT',
          'ok',
          'ok',
        ])
      }
    }
    await work()
    expect(await heapGrowth(LIMIT, work)).toBeLessThan(LIMIT)
  }))

test('nothing stays of packets in the encoding of a parser, whether they can be read or not', () =>
  simulate({ seed: 1, record: [] }, async (net) => {
    const nodes = await cluster(3, { net, logger: false })
    const [sender, ...others] = nodes.map(
      ({ tracker }, at) =>
        new Server({ adapter: createAdapter(tracker, { name: 'app' }), ...(at < 2 && { parser }) }),
    )
    for (const io of others) await io.of('/').adapter.addAll('socket', new Set(['socket']))
    await net.run(5_000)
    let count = 0
    async function work() {
      for (let batch = 0; batch < BATCHES; batch++) {
        for (const end = count + BATCH; count < end; count++) {
          sender!.emit('line', new Date(count))
          expect(() => sender!.emit('line', Symbol('no'))).toThrow('parser')
        }
        await net.run(1_000)
      }
    }
    await work()
    expect(await heapGrowth(LIMIT, work)).toBeLessThan(LIMIT)
    for (const { tracker } of nodes) expect(tracker.diagnostics().pubsub.received).toBe(count)
  }))

test('nothing stays of servers that open and close on one node', () =>
  simulate({ seed: 1, record: [], logLimit: 1 }, async (net) => {
    const nodes = await cluster(2, { net, maxLogWrites: 100 })
    const [watching, changing] = nodes.map(({ tracker }) => createAdapter(tracker, { name: 'app' }))
    const server = new Server({ adapter: watching! })
    async function work() {
      for (let batch = 0; batch < BATCHES; batch++) {
        for (let count = 0; count < BATCH; count++) await changing!({ name: '/', server }).close()
        await net.run(5_000)
        expect(await server.of('/').adapter.serverCount()).toBe(1)
      }
    }
    await work()
    expect(await heapGrowth(LIMIT, work)).toBeLessThan(LIMIT)
  }))
