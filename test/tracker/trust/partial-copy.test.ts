import fc from 'fast-check'
import { expect, test } from 'vitest'
import { NO_HEAD } from '../../../src/core/owner-state.ts'
import { Replica } from '../../../src/core/replica.ts'
import { Writer } from '../../../src/core/writer.ts'
import type { Json } from '../../../src/core/json.ts'
import { Leaves } from '../../../src/tracker/trust/leaves.ts'
import { withStubs } from '../../../src/tracker/trust/left-out.ts'
import { MemoryBudget } from '../../../src/tracker/trust/memory-budget.ts'
import { usageOf } from '../../../src/tracker/trust/usage.ts'
import { VerifiedReplica } from '../../../src/tracker/trust/verified-replica.ts'
import { hashWrites } from '../../../src/wire/writes.ts'
import { headOf } from '../../wire/arbitraries.ts'
import { Observer, RemoteNode } from '../observer.ts'

const EMPTY = { bytes: 0, applicationBytes: 0 }
/** Other owners, which leave 2,000 bytes to the application. */
const OTHERS = { bytes: 1_248_000, applicationBytes: 1_248_000 }

function pair() {
  const [own, replica, budget] = [new Replica<Json>(), new Replica<Json>(), new MemoryBudget(1_000_000)]
  const writer = new Writer(own, 'a', 1)
  const verified = new VerifiedReplica(replica, budget)
  budget.replace(EMPTY, OTHERS)
  const snapshotOf = (of: Replica<Json>) => of.state('a')!.frameSince(NO_HEAD)
  const sent = (from = replica.head('a') ?? NO_HEAD) => {
    const frame = own.state('a')!.frameSince(from)
    const { digest } = Leaves.of(hashWrites(snapshotOf(own).writes))
    const hashed = { ...frame, ...hashWrites(frame.writes), heapBytes: usageOf(frame).bytes }
    return { frame: hashed, head: { ...headOf(frame), digest } }
  }
  return {
    writer,
    verified,
    budget,
    sent,
    put: (topic: string, length: number, ref?: number) =>
      writer.write([{ kind: 'put', ref, topic, key: 'k', meta: 'x'.repeat(length) }]),
    receive: ({ frame, head } = sent(), isFromOwner = true) =>
      verified.receive('a', frame, head, isFromOwner, true).kind,
    owned: () => snapshotOf(own).writes.filter((write) => write.kind === 'put'),
    held: () => snapshotOf(replica).writes.filter((write) => write.kind === 'put'),
  }
}

const step = fc.record({
  write: fc.constantFrom('room', 'room', '$service', 'update', 'remove'),
  at: fc.nat(),
  length: fc.nat(900),
  send: fc.constantFrom('nothing', 'delta', 'snapshot'),
  hasStubs: fc.boolean(),
})

test('a copy has all services, no removed entry, loses no user, and is whole again after a late snapshot', () => {
  fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 40 }), (steps) => {
      const { writer, verified, budget, sent, put, receive, owned, held } = pair()
      const services = (writes: ReturnType<typeof held>) => writes.filter(({ topic }) => topic === '$service')
      const refs = (writes: ReturnType<typeof held>) => writes.map(({ ref }) => ref)
      put('$service', 0)
      receive()
      for (const { write, at, length, send, hasStubs } of steps) {
        const entry = owned().at(at % owned().length)
        if (entry && write === 'remove') writer.write([{ kind: 'remove', ref: entry.ref }])
        else if (entry && write === 'update') put(entry.topic, length, entry.ref)
        else put(write, length)
        if (send === 'nothing') continue
        const staying = refs(held()).filter((ref) => refs(owned()).includes(ref))
        const { frame, head } = sent(send === 'snapshot' ? NO_HEAD : undefined)
        expect(
          receive({ head, frame: hasStubs ? { ...frame, writes: withStubs(frame.writes) } : frame }),
        ).toBe('applied')
        expect(services(held())).toEqual(services(owned()))
        expect(refs(owned())).toEqual(expect.arrayContaining(refs(held())))
        expect(refs(held())).toEqual(expect.arrayContaining(staying))
        expect(verified.leftOutOf('a')?.count ?? 0).toBe(owned().length - held().length)
        const { bytes, applicationBytes } = usageOf({ writes: held() })
        expect(applicationBytes).toBeLessThanOrEqual(2_000)
        expect(budget.used - OTHERS.bytes).toBe(bytes)
      }
      budget.replace(OTHERS, EMPTY)
      const late = sent(NO_HEAD)
      put('room', 1)
      writer.write([{ kind: 'remove', ref: owned()[0].ref }])
      receive()
      receive(late, false)
      expect([held(), verified.partial.size, budget.demand]).toEqual([owned(), 0, budget.used])
    }),
  )
})

test('J7: no other node can change a partial copy', () => {
  const { sent, put, receive, held, budget } = pair()
  put('room', 5_000)
  put('$service', 0)
  receive()
  const before = held()
  budget.replace(OTHERS, EMPTY)
  const forged = ({ frame, head } = sent(NO_HEAD)) => ({
    head,
    frame: { ...frame, ...hashWrites(frame.writes.slice(0, -1)) },
  })
  expect(receive(forged(), false)).toBe('stale')
  put('$service', 1)
  expect(receive(forged(), false)).toBe('mismatch')
  expect(receive(forged(sent()), false)).toBe('gap')
  expect(held()).toEqual(before)
})

test('J7: a partial copy takes a delta from a beat or from the owner, but not from a sync with another node', () => {
  const [a, b] = [new Observer('a', { maxReplicaBytes: 100_000 }), new RemoteNode('b')]
  b.join('huge', 'x'.repeat(30_000))
  a.entries.receiveBeat('b', 'b', b.beat(0))
  b.join('one')
  a.receiveFrame('relay', b.sent(1))
  expect(a.list()).toEqual([])
  a.receiveFrame('b', b.sent(1))
  b.join('two')
  a.entries.receiveBeat('b', 'relay', b.beat(2))
  expect(a.list()).toEqual(['one', 'two'])
  expect(a.reconciler.frameFor({ owner: 'b', ...NO_HEAD })).toBeUndefined()
})

test('entries that are left out get free room before new ones, but take none from services', () => {
  const budget = new MemoryBudget(1_000)
  for (let owner = 0; owner < 8; owner++)
    budget.replace(EMPTY, { ...EMPTY, leftOut: { count: 1, bytes: 250 } })
  expect(budget.excessOf(EMPTY, 'application', 1)).toBe('replica_bytes')
  expect(budget.excessOf(EMPTY, 'service', 250)).toBeUndefined()
})
