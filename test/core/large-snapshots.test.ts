import { expect, test } from 'vitest'
import type { Frame } from '../../src/core/frame.ts'
import { Replica } from '../../src/core/replica.ts'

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

test.each<[string, (replica: Replica<number>) => void]>([
  ['no action', () => undefined],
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
])('J5: lookups find all entries of large snapshots: %s', (_, act) => {
  const replica = new Replica<number>()
  for (const owner of ['a', 'b']) {
    replica.receive(owner, many(1))
    replica.show(owner)
  }
  act(replica)
  const all = [...replica.owners()].flatMap((owner) => [...replica.state(owner)!.entries.values()])
  const topics = new Set(all.map(({ topic }) => topic))
  expect(new Set(replica.topics())).toEqual(topics)
  for (const topic of topics) {
    const expected = all.filter((entry) => entry.topic === topic)
    expect(new Set(replica.getByKey(topic, 'key-7'))).toEqual(
      new Set(expected.filter(({ key }) => key === 'key-7')),
    )
    const list = replica.list(topic)
    expect(new Set(list)).toEqual(new Set(expected))
    expect(list).toHaveLength(expected.length)
  }
  for (const owner of [...replica.owners()]) replica.forget(owner)
  expect(replica.topics()).toEqual([])
})
