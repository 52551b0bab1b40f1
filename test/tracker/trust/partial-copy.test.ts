import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { NO_HEAD } from '../../../src/core/owner-state.ts'
import { Replica } from '../../../src/core/replica.ts'
import { excessOf, limitedBytes, noSize } from '../../../src/core/capacity.ts'
import { Writer } from '../../../src/core/writer.ts'
import type { Json } from '../../../src/core/json.ts'
import { Leaves } from '../../../src/tracker/trust/leaves.ts'
import { withStubs } from '../../../src/tracker/trust/stubs.ts'
import { usageOf } from '../../../src/tracker/trust/usage.ts'
import type { Source } from '../../../src/tracker/trust/verified-replica.ts'
import { hashWrites } from '../../../src/wire/writes.ts'
import { headOf } from '../../wire/arbitraries.ts'
import { Observer, RemoteNode } from '../observer.ts'

/** The share of an owner, bytes. */
const SHARE = 20_000

function pair() {
  const own = new Replica<Json>()
  const writer = new Writer(own, 'a', 1)
  const { known, clock } = new Observer('b', { maxReplicaBytes: 4 * SHARE })
  const { replica, holdings, budget } = known
  const snapshotOf = (of: Replica<Json>) => of.state('a')!.frameSince(NO_HEAD)
  const sent = (from = replica.head('a') ?? NO_HEAD) => {
    const frame = own.state('a')!.frameSince(from)
    const { digest } = Leaves.of(hashWrites(snapshotOf(own).writes))
    const hashed = { ...frame, ...hashWrites(frame.writes) }
    return { frame: hashed, head: { ...headOf(frame), digest } }
  }
  return {
    writer,
    holdings,
    clock,
    replica,
    budget,
    sent,
    put: (topic: string, length: number, ref?: number) =>
      writer.write([{ kind: 'put', ref, topic, key: 'k', meta: 'x'.repeat(length) }]),
    receive: ({ frame, head } = sent(), source: Source = 'owner') =>
      holdings.receive('a', frame, head, source).kind,
    owned: () => snapshotOf(own).writes.filter((write) => write.kind === 'put'),
    held: () => snapshotOf(replica).writes.filter((write) => write.kind === 'put'),
  }
}

const step = fc.record({
  write: fc.constantFrom('room', 'room', '$service', 'update', 'remove'),
  at: fc.nat(),
  length: fc.nat(9_000),
  send: fc.constantFrom('nothing', 'delta', 'snapshot'),
  hasStubs: fc.boolean(),
})

test('a copy has all services, never overrates what it lacks, and is whole again after a late snapshot', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 40 }), (steps) => {
      const { writer, holdings, budget, sent, put, receive, owned, held } = pair()
      const bytesOf = (writes: ReturnType<typeof held>) => limitedBytes(usageOf(writes).size)
      put('$service', 0)
      receive()
      for (const { write, at, length, send, hasStubs } of steps) {
        const entry = write === 'update' || write === 'remove' ? owned().at(at % owned().length) : undefined
        const topic = entry?.topic ?? write
        if (entry && write === 'remove') writer.write([{ kind: 'remove', ref: entry.ref }])
        else put(topic, topic === '$service' ? length % 100 : length, entry?.ref)
        if (send === 'nothing') continue
        const { frame, head } = sent(send === 'snapshot' ? NO_HEAD : undefined)
        expect(
          receive({ head, frame: hasStubs ? { ...frame, writes: withStubs(frame.writes) } : frame }),
        ).toBe('applied')
        expect(held()).toEqual(
          owned().filter((each) => !holdings.isPartial('a') || each.topic === '$service'),
        )
        expect(holdings.leftOutOf('a') ?? 0).toBe(owned().length - held().length)
        expect(holdings.sizeOf('a')).toBeLessThanOrEqual(bytesOf(owned()))
        expect(budget.held.application).toBeLessThanOrEqual(SHARE)
        expect(budget.used).toBe(bytesOf(held()))
      }
      put('room', 1)
      for (const { ref } of owned().slice(2)) writer.write([{ kind: 'remove', ref }])
      receive()
      holdings.tick()
      const late = sent(NO_HEAD)
      put('room', 1)
      writer.write([{ kind: 'remove', ref: owned()[0].ref }])
      receive()
      receive(late, 'relay')
      expect([held(), holdings.isPartial('a')]).toEqual([owned(), false])
    }),
  )
})

test('a snapshot that was fetched in vain is wanted again only after a pause', async () => {
  const { holdings, clock, sent, put, receive } = pair()
  const isWantedAfterUpdate = () => {
    put('room', 1, 1)
    receive()
    holdings.tick()
    return holdings.wanted.has('a')
  }
  put('room', 1)
  put('room', SHARE)
  receive()
  expect(isWantedAfterUpdate()).toBe(true)
  receive(sent(NO_HEAD))
  expect(isWantedAfterUpdate()).toBe(false)
  await clock.advance(30_000)
  expect(isWantedAfterUpdate()).toBe(true)
})

test('visible entries stay if a frame that fits found no room while it arrived', () => {
  const { replica, sent, put, receive } = pair()
  put('room', 1)
  receive()
  replica.show('a')
  put('room', 1)
  const { frame, head } = sent()
  expect(receive({ head, frame: { ...frame, writes: withStubs(frame.writes) } })).toBe('postponed')
  expect([receive(), replica.count('room')]).toEqual(['applied', 2])
})

test('J7: no other node can change a partial copy', () => {
  const { sent, put, receive, held } = pair()
  put('room', SHARE)
  put('$service', 0)
  receive()
  const before = held()
  const forged = ({ frame, head } = sent(NO_HEAD)) => ({
    head,
    frame: { ...frame, ...hashWrites(frame.writes.slice(0, -1)) },
  })
  expect(receive(forged(), 'relay')).toBe('stale')
  put('$service', 1)
  expect(receive(forged(), 'relay')).toBe('mismatch')
  expect(receive(forged(sent()), 'relay')).toBe('gap')
  expect(held()).toEqual(before)
})

test('J7: a partial copy takes a delta from a beat or from the owner, but not from a sync with another node', () => {
  const [a, b] = [new Observer('a', { maxReplicaBytes: 100_000 }), new RemoteNode('b')]
  b.join('huge', 'x'.repeat(30_000))
  a.entries.receiveBeat('b', 'b', b.beat(0))
  b.join('one', null, '$service')
  a.receiveFrame('relay', b.sent(1))
  expect(a.known.replica.list('$service').map(({ key }) => key)).toEqual([])
  a.receiveFrame('b', b.sent(1))
  b.join('two', null, '$service')
  a.entries.receiveBeat('b', 'relay', b.beat(2))
  expect(a.known.replica.list('$service').map(({ key }) => key)).toEqual(['one', 'two'])
  expect(a.reconciler.frameFor({ owner: 'b', ...NO_HEAD })).toBeUndefined()
})

test('entries that are left out get free room before new ones, but take none from services', () => {
  const { entries, known } = new Observer('a', { maxReplicaBytes: 4 * SHARE })
  for (const id of 'bcdefgh') {
    const owner = new RemoteNode(id)
    owner.join('huge', 'x'.repeat(SHARE))
    entries.receiveBeat(id, id, owner.beat(0))
  }
  expect(excessOf(noSize(), 'application', 1, known.holdings.peers, known.budget)).toBe('replica_bytes')
  expect(excessOf(noSize(), 'service', SHARE, known.holdings.peers, known.budget)).toBeUndefined()
})

test('entries that are left out claim no more room than the share of their owner', () => {
  const { put, receive, holdings, budget } = pair()
  put('room', 5 * SHARE)
  receive()
  expect(holdings.isPartial('a')).toBe(true)
  expect(excessOf(noSize(), 'application', SHARE, holdings.peers, budget)).toBeUndefined()
})
