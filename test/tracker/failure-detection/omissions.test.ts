import { expect, test } from 'vitest'
import { Omissions } from '../../../src/tracker/failure-detection/omissions.ts'
import { DOWN, DOWN_MS, largeCluster, names } from './parts.ts'

/** The peer `n0` offers all but `n8` and `n9`, and this node's neighbour `n7`. */
function setUp() {
  const world = largeCluster(10, ['n0', 'n7'])
  const omissions = new Omissions(world.options, world.membership, world.load as never)
  const find = (joined = 'n0') =>
    omissions
      .find('n0', names(7).map((owner) => ({ owner, hasJoined: owner === joined })) as never)
      .map(({ node }) => node)
  return { ...world, omissions, find }
}

test('a node that a peer leaves out must give a sign of life, unless it is down or beats often', () => {
  const { find, set } = setUp()
  expect(find()).toEqual(['n8', 'n9'])
  set('n8', DOWN)
  set('n9', { lastBeat: { incarnation: 1, beat: 1, promiseMs: 15_000, heardAt: 0 } })
  expect(find()).toEqual([])
})

test('a peer that has not joined, or is not up here, shows nothing', () => {
  const { find, set, members } = setUp()
  expect(find('n1')).toEqual([])
  set('n0', DOWN)
  expect(find()).toEqual([])
  members.delete('n0')
  expect(find()).toEqual([])
})

test('a newcomer counts only if it came before a lost connection, or some time ago', async () => {
  const { clock, omissions, find, set } = setUp()
  set('n9', { life: { is: 'up', upAt: 0 } })
  await clock.advance(DOWN_MS / 4)
  expect(find()).toEqual(['n8'])
  await clock.advance(1)
  expect(find()).toEqual(['n8', 'n9'])
  set('n8', { life: { is: 'up', upAt: clock.now() - 1 } })
  omissions.lost()
  set('n9', { life: { is: 'up', upAt: clock.now() + 1 } })
  expect(find()).toEqual(['n8'])
})

test('while many nodes start, only a node that has just lost a connection compares', async () => {
  const { clock, omissions, find, load } = setUp()
  load.areManyStarting = true
  expect(find()).toEqual([])
  omissions.lost()
  expect(find()).toEqual(['n8', 'n9'])
  await clock.advance(DOWN_MS)
  expect(find()).toEqual([])
})

test('a peer that is just back from a split may leave out the whole side', async () => {
  const { clock, find, set } = setUp()
  await clock.advance(DOWN_MS)
  set('n0', { life: { is: 'up', upAt: DOWN_MS - 1 } })
  for (const node of names(6, 'm')) set(node)
  expect(find()).toHaveLength(8)
  set('m6')
  expect(find()).toEqual([])
  await clock.advance(DOWN_MS / 2 - 1)
  expect(find()).toHaveLength(9)
})
