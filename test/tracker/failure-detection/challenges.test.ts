import { expect, test } from 'vitest'
import { NO_LOAD } from '../../../src/base/time/load.ts'
import { SeededRandom, VirtualClock } from '../../../src/testing/index.ts'
import { Challenges } from '../../../src/tracker/failure-detection/challenges.ts'
import { RepairQueue } from '../../../src/tracker/gossip/repair-queue.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { decodeGossip } from '../../../src/wire/gossip.ts'
import { StubTransport } from '../stub-transport.ts'

const DOWN = { is: 'down', since: 0 }

/** A node that knows 50 others. */
function setUp(lives: Record<string, object> = {}, counts = { up: 4, silent: 0 }) {
  const clock = new VirtualClock()
  const transport = new StubTransport('a')
  const options = resolveTrackerOptions({ transport, clock, random: new SeededRandom(1) })
  const world = { load: { ...NO_LOAD }, sent: [] as { node?: string }[], answers: [], requests: 0 }
  const get = (node: string) => lives[node] && { node, life: lives[node], lastBeat: { incarnation: 1 } }
  const challenges = new Challenges(
    options,
    { size: 50, counts, get, all: () => Object.keys(lives).map(get) } as never,
    {
      load: world.load,
      queue: new RepairQueue(options),
      broadcaster: {
        send: (bytes) => world.sent.push(decodeGossip(bytes, options)),
        answerChallenge: (challenge, delayMs, kind) => world.answers.push({ challenge, delayMs, kind }),
      },
      requested: () => world.requests++,
    },
  )
  /** Returns the node of each hint that is sent, and `all` for a beat request. */
  const challenge = async (nodes: string[], forMs = 500) => {
    for (const node of nodes) challenges.send(node)
    await clock.advance(forMs)
    return world.sent.splice(0).map((message) => message.node ?? 'all')
  }
  return { clock, challenges, challenge, world }
}

test('each challenge has a new number, and an answer counts from the latest own one that it repeats', async () => {
  const { clock, challenges } = setUp()
  const first = challenges.draw()
  await clock.advance(1_000)
  const second = challenges.draw()
  const answers = [[first], [first, second], [second, first], [7]]
  expect(answers.map((numbers) => challenges.sentAt(numbers))).toEqual([0, 1_000, 1_000, undefined])
})

test('two nodes get a challenge each, and three share one beat request', async () => {
  const { challenge, world } = setUp({ b: DOWN, c: { ...DOWN, is: 'dead' }, d: DOWN })
  expect([(await challenge(['b', 'c'])).sort(), world.requests]).toEqual([['b', 'c'], 0])
  expect([await challenge(['b', 'c', 'd']), world.requests]).toEqual([['all'], 1])
})

test('the challenge of one node is a hint that accuses it of nothing', async () => {
  const { clock, challenges, world } = setUp({ b: DOWN })
  challenges.send('b')
  await clock.advance(500)
  expect(world.sent).toEqual([
    { kind: 'hint', node: 'b', incarnation: 1, challenge: expect.any(Number) as number },
  ])
})

test('a node that has returned or was purged gets none', async () => {
  expect(await setUp({ b: { is: 'up' } }).challenge(['b', 'purged'])).toEqual([])
})

test('a beat request stands in for a challenge until its time-out, and only for a node that was down before it', async () => {
  const lives = { b: DOWN, c: DOWN, d: DOWN }
  const { clock, challenge } = setUp(lives)
  await challenge(['b', 'c', 'd'], 200)
  lives.c = { is: 'down', since: clock.now() }
  expect(await challenge(['b', 'c'], 1_000)).toEqual(['c'])
  expect(await challenge(['b'])).toEqual(['b'])
})

test.each([
  [1, 'urgent', 100],
  [2, 'plain', 200],
])(
  'with a stretch of %i, an answer is %s, and waits at least %i ms for further challenges',
  (stretch, kind, ms) => {
    const { challenges, world } = setUp()
    world.load.stretch = stretch
    challenges.receiveRequest('b', 7)
    expect(world.answers).toMatchObject([{ challenge: 7, kind }])
    expect(world.answers[0].delayMs).toBeGreaterThanOrEqual(ms)
    expect(world.answers[0].delayMs).toBeLessThan(2 * ms)
  },
)

test.each([
  ['at once, if it tells of a death', true, 0],
  ['together with the beat otherwise', false, 200],
])('a hint about this node is answered by a hint %s', async (_, lost, ms) => {
  const { clock, challenges, world } = setUp()
  await clock.advance(10_000)
  challenges.answerHint({ node: 'a', incarnation: 1, lost }, 7)
  expect(world.sent).toHaveLength(lost ? 1 : 0)
  await clock.advance(ms)
  expect(world.sent).toEqual([{ kind: 'hint', node: 'a', incarnation: 1, challenge: 7 }])
  expect(world.answers).toMatchObject([{ challenge: 7 }])
})

test.each([
  [1, 8_500],
  [9, 24_000],
])(
  'in a large cluster with a stretch of %i, a beat request stands in for challenges for %i ms',
  async (stretch, ms) => {
    const { clock, challenge, world } = setUp({ b: DOWN, c: DOWN, d: DOWN }, { up: 40, silent: 9 })
    expect(await challenge(['b', 'c', 'd'], 200)).toEqual(['all'])
    world.load.stretch = stretch
    await clock.advance(ms - 2_000)
    expect([await challenge(['b'], 2_000), await challenge(['b'], 2_000)]).toEqual([[], ['b']])
  },
)
