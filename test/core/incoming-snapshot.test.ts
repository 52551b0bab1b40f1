import fc from 'fast-check'
import { expect, test } from 'vitest'
import { IncomingSnapshot } from '../../src/core/incoming-snapshot.ts'
import type { Frame } from '../../src/core/frame.ts'
import { OwnerState } from '../../src/core/owner-state.ts'
import { Replica } from '../../src/core/replica.ts'
import { historyAndFrames } from './history.ts'
import { effort } from '../effort.ts'

/** The same snapshot, but built from parts of `size` writes. */
function inParts(frame: Frame<number>, size: number): Frame<number> {
  const snapshot = new IncomingSnapshot<number>('owner', frame.incarnation)
  for (let at = 0; at < frame.writes.length; at += size) snapshot.add(frame.writes.slice(at, at + size))
  return { ...frame, entries: snapshot.entries }
}

test('J1 J5: a snapshot that arrives in parts has the same effect as a whole one', () => {
  fc.assert(
    fc.property(historyAndFrames, fc.integer({ min: 1, max: 5 }), ({ frames }, size) => {
      const [one, other] = [new OwnerState<number>('owner', 4), new OwnerState<number>('owner', 4)]
      for (const frame of frames) {
        const held = new Map(other.entries)
        const received = other.receive(frame.from === 0 ? inParts(frame, size) : frame)
        expect(received).toEqual(one.receive(frame))
        expect(other.head).toEqual(one.head)
        expect([...other.entries]).toEqual([...one.entries])
        // J6: an unchanged entry stays the same object.
        for (const [ref, entry] of other.entries) {
          const before = held.get(ref)
          if (before?.incarnation === entry.incarnation && before.version === entry.version) {
            expect(entry).toBe(before)
          }
        }
      }
    }),
    { numRuns: effort(1_000, 200) },
  )
})

const MANY = 2_500

const many = (incarnation: number): Frame<number> => ({
  incarnation,
  from: 0,
  to: MANY,
  writes: Array.from({ length: MANY }, (_, index) => ({
    kind: 'put' as const,
    version: index + 1,
    ref: index + 1,
    topic: index % 10 === 0 ? 'rare' : 'common',
    key: `key-${index % 2_000}`,
    meta: index,
  })),
})

/** Each action runs while none, some or all entries of two owners are indexed. */
test.each<[string, (replica: Replica<number>) => void]>([
  ['no action', () => undefined],
  ['a lookup by key', (replica) => void replica.getByKey('common', 'key-7')],
  ['a list of a topic', (replica) => void replica.list('rare')],
  ['all entries are indexed', (replica) => void replica.indexPending(Infinity)],
  ['another owner comes up', (replica) => void (replica.receive('c', many(1)), replica.show('c'))],
  ['an owner goes down and comes back', (replica) => void (replica.hide('a'), replica.show('a'))],
  ['an owner is forgotten', (replica) => void replica.forget('b')],
  [
    'an owner changes',
    (replica) => {
      const put = { kind: 'put' as const, version: MANY + 1, ref: 8, topic: 'new', key: 'key-7', meta: 0 }
      const remove = { kind: 'remove' as const, version: MANY + 2, ref: 9 }
      replica.receive('a', { incarnation: 1, from: MANY, to: MANY + 2, writes: [put, remove] })
    },
  ],
])('J5: lookups find all entries of a large batch before and after they are indexed: %s', (_, act) => {
  for (const steps of [0, 1, 3, 100]) {
    const replica = new Replica<number>()
    for (const owner of ['a', 'b']) {
      replica.receive(owner, many(1))
      replica.show(owner)
    }
    for (let step = 0; step < steps; step++) replica.indexPending(300)
    act(replica)
    const all = [...replica.owners()].flatMap((owner) => [...replica.state(owner)!.entries.values()])
    const topics = new Set(all.map(({ topic }) => topic))
    expect(new Set(replica.topics())).toEqual(topics)
    for (const topic of topics) {
      const expected = all.filter((entry) => entry.topic === topic)
      const listed = steps % 2 === 0 ? replica.list(topic) : undefined
      expect(new Set(replica.getByKey(topic, 'key-7'))).toEqual(
        new Set(expected.filter(({ key }) => key === 'key-7')),
      )
      const list = listed ?? replica.list(topic)
      expect(new Set(list)).toEqual(new Set(expected))
      expect(list).toHaveLength(expected.length)
    }
    while (replica.indexPending(1_000));
    expect(replica.list('common')).toHaveLength(all.filter(({ topic }) => topic === 'common').length)
    for (const owner of [...replica.owners()]) replica.forget(owner)
    expect(replica.topics()).toEqual([])
  }
})
