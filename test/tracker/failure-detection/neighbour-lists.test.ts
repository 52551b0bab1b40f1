import { expect, test } from 'vitest'
import { NeighbourLists } from '../../../src/tracker/failure-detection/neighbour-lists.ts'
import { tagOf } from '../../../src/wire/probe-message.ts'
import { names } from './parts.ts'

function connectedTo(count: number) {
  const peers: string[] = []
  const lists = new NeighbourLists({ id: 'a', neighbours: () => peers })
  const add = (peer: string) => {
    peers.push(peer)
    lists.changed(peer)
  }
  for (const peer of names(count)) add(peer)
  return { lists, peers, add }
}

test('each neighbour gets the list once, and again after a change', () => {
  const { lists, peers } = connectedTo(2)
  expect([lists.takeListFor('n0'), lists.takeListFor('n0'), lists.takeListFor('stranger')]).toEqual([
    { tags: names(2).map(tagOf), more: false },
    undefined,
    undefined,
  ])
  lists.changed(peers.pop()!)
  expect(lists.takeListFor('n0')).toEqual({ tags: [tagOf('n0')], more: false })
})

test('a hub lists its oldest neighbours, so further ones cost only their own message', () => {
  const { lists, peers, add } = connectedTo(24)
  expect(lists.takeListFor('n0')).toEqual({ tags: names(24).map(tagOf), more: false })
  add('n24')
  expect(peers.map((peer) => lists.takeListFor(peer))[0]).toEqual({ tags: names(8).map(tagOf), more: true })
  add('n25')
  lists.changed('n20')
  expect(peers.filter((peer) => lists.takeListFor(peer) !== undefined)).toEqual(['n20', 'n25'])
})

test.each([
  [['b', 'c', 'a'], false, 2, false],
  [['b', 'a'], true, 1, false],
  [['b'], false, 0, false],
  [['b'], true, 0, true],
])(
  'in the list %j with more: %s, this node has the rank %i, and leaves the hints to others: %s',
  (listed, more, rank, isLeft) => {
    const { lists } = connectedTo(1)
    lists.receive('n0', { tags: listed.map(tagOf), more })
    expect([lists.rankAt('n0'), lists.isLeftToOthers('n0')]).toEqual([rank, isLeft])
    lists.forget('n0')
    expect([lists.rankAt('n0'), lists.isLeftToOthers('n0')]).toEqual([0, false])
  },
)

test('the list of a former neighbour stays only while it is needed', () => {
  const { lists } = connectedTo(1)
  for (const peer of names(3)) lists.receive(peer, { tags: [], more: false })
  lists.prune((peer) => peer === 'n1')
  expect(names(3).filter((peer) => lists.of(peer))).toEqual(['n0', 'n1'])
})
