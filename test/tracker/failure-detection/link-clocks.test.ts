import { expect, test } from 'vitest'
import { LinkClocks } from '../../../src/tracker/failure-detection/link-clocks.ts'

/** Two nodes that have exchanged messages at 0. The clock of b is 500 s ahead. */
function pair() {
  const [a, b] = [0, 500_000].map((now) => {
    const node = { now, wall: 0, epochs: 0 }
    const clocks = new LinkClocks(
      { clock: { wallNow: () => node.wall }, downPeriodMs: 32_000 },
      now,
      () => node.epochs++,
    )
    const send = () => clocks.timestampsFor('peer', node.now)
    return Object.assign(node, {
      clocks,
      send,
      read: (timestamps: ReturnType<typeof send>) => clocks.read('peer', timestamps, node.now),
    })
  })
  const pass = (ms: number, nodes = [a, b]) =>
    nodes.forEach((node) => Object.assign(node, { now: node.now + ms, wall: node.wall + ms }))
  expect([b.read(a.send()), a.read(b.send())]).toEqual([-Infinity, 0])
  return { a, b, pass }
}

test('a message is dated before it was sent, however late it arrives', () => {
  const { a, b, pass } = pair()
  pass(1_000)
  const [toA, toB] = [b.send(), a.send()]
  pass(60_000)
  expect([a.read(toA), b.read(toB), a.epochs]).toEqual([990, 500_990, 0])
})

test('a late question does not make its answer look old', () => {
  const { a, b, pass } = pair()
  const ping = a.send()
  pass(10_000)
  b.read(ping)
  expect(a.read(b.send())).toBe(9_900)
})

test.each([false, true])('a node notices that its clock has stopped (it asks first: %s)', (asksFirst) => {
  const { a, b, pass } = pair()
  const waiting = b.send()
  pass(1_100, [b])
  if (asksFirst) b.read(a.send())
  expect([a.read(b.send()), a.read(waiting), a.epochs, a.clocks.trustedSince('peer')]).toEqual([
    -Infinity,
    -Infinity,
    1,
    0,
  ])
  b.read(a.send())
  expect([a.read(b.send()), b.epochs]).toEqual([0, 0])
})

test.each([0, 1_842_093_029_001_769])('the epochs of incarnation %i fit into a probe', (incarnation) => {
  let wall = 0
  const options = { clock: { wallNow: () => (wall += 60_000) }, downPeriodMs: 32_000 }
  const clocks = new LinkClocks(options, incarnation, () => undefined)
  for (const now of [0, 1])
    expect(clocks.timestampsFor('peer', now).epoch).toSatisfy((epoch) => epoch > 0 && epoch < 2 ** 32)
})

test('a short stop dates no message in the future', () => {
  const { a, b, pass } = pair()
  pass(1_000, [b])
  expect([a.read(b.send()), a.epochs]).toEqual([0, 0])
})

test.each([
  [1_001, 100],
  [1_000, -Infinity],
  [-60_000, -Infinity],
])(
  'after a leap of the wall clock by %i ms, a new peer gets the times since %d, and an old one all',
  (ms, since) => {
    const { a, b, pass } = pair()
    pass(100)
    a.wall += ms
    expect([a.read(b.send()), a.epochs]).toEqual([99, 0])
    expect([a.clocks.trustedSince('new'), a.clocks.trustedSince('peer')]).toEqual([since, -Infinity])
  },
)

test.each([
  ['has restarted', 100, { epoch: 7 }],
  ['was last heard a down period ago', 32_000, {}],
])('a peer that %s cannot show that a leap of the wall clock was no stop', (_, ms, fields) => {
  const { a, b, pass } = pair()
  pass(ms)
  a.wall += 60_000
  a.read({ ...b.send(), ...fields })
  expect(a.clocks.trustedSince('peer')).toBe(ms)
})

test('a leap of the wall clock counts also before the next message is read', () => {
  const { a, pass } = pair()
  pass(100)
  a.wall += 60_000
  a.send()
  expect(a.clocks.trustedSince('new')).toBe(100)
})

test('each of two stops in a row begins an epoch, if the wall clock shows them too', () => {
  const { a, b, pass } = pair()
  for (let stop = 0; stop < 2; stop++) {
    pass(1_000)
    pass(5_000, [b])
    a.wall += 5_000
    a.read(b.send())
    b.read(a.send())
    a.read(b.send())
  }
  expect([a.epochs, a.clocks.trustedSince('peer')]).toEqual([2, 2_000])
})

test('the new clock of a restarted peer is no sign of a stop', () => {
  const { a } = pair()
  expect([a.read({ epoch: 7, clockMs: 1e9, receiverEpoch: 0, receiverClockMs: 0 }), a.epochs]).toEqual([
    -Infinity,
    0,
  ])
})

test('a peer that lies about the clocks begins at most two epochs in a down period', () => {
  const { a, b, pass } = pair()
  for (let second = 0; second < 32; second++) {
    b.read(a.send())
    a.read({ ...b.send(), receiverClockMs: 1e9 })
    pass(1_000)
  }
  expect(a.epochs).toBe(2)
})
