import { expect, test } from 'vitest'
import { Heartbeats } from '../../../src/tracker/gossip/heartbeats.ts'
import { largeCluster } from '../failure-detection/parts.ts'

const PERIOD_MS = 1_500

function inClusterOf(nodes: number) {
  const world = largeCluster(nodes - 1)
  const heartbeats = new Heartbeats(world.options, world.membership, world.load as never)
  let period = 0
  /** The periods in which a heartbeat is sent, until this one. */
  const sentUntil = (last: number) => {
    const sent: number[] = []
    while (period < last)
      if (heartbeats.takeDue(++period * PERIOD_MS)) {
        sent.push(period)
      }
    return sent
  }
  return { ...world, heartbeats, sentUntil }
}

test.each([
  [4, 1, [1, 3, 7, 15, 25, 35, 45, 55]],
  [4, 3, [2, 8, 18, 28, 38, 48, 58]],
  [32, 1, [3, 11, 27, 59]],
])(
  'among %i nodes with a stretch of %i, heartbeats follow a write in the periods %j',
  (nodes, stretch, periods) => {
    const { heartbeats, sentUntil, load } = inClusterOf(nodes)
    load.stretch = stretch
    heartbeats.restart(0)
    expect(sentUntil(60)).toEqual(periods)
  },
)

test('among 100 nodes, the first long pause is shortened at random, and the later ones are whole', () => {
  const { heartbeats, sentUntil } = inClusterOf(100)
  heartbeats.rest(0)
  const [first = 0, second] = sentUntil(250)
  expect([first > 62 && first < 125, second]).toEqual([true, first + 125])
})

test('the next heartbeat comes sooner when the cluster has shrunk', () => {
  const { heartbeats, sentUntil, counts } = inClusterOf(32)
  heartbeats.rest(0)
  counts.up = 3
  expect(sentUntil(15)).toEqual([11])
})
