import { expect, onTestFinished, test } from 'vitest'
import type { Write } from '../../../../src/core/frame.ts'
import type { Json } from '../../../../src/core/json.ts'
import {
  ANSWER_TOPIC,
  CHALLENGE_MS,
  CHALLENGE_TOPIC,
} from '../../../../src/registry/operations/levers/order-entry.ts'
import { beatOf, observer } from '../../../cluster/scripted.ts'
import { MINUTE_MS } from './lever-cluster.ts'

const NODE: Write<Json> = {
  kind: 'put',
  version: 1,
  ref: 1,
  topic: '$node',
  key: 'b',
  meta: { addresses: ['/memory/b'], library: '1.0.0', revision: 2 },
}
const spec = { kind: 'out-of-service', service: 'Billing', reason: 'test', forMs: 10 * MINUTE_MS }
const ORDER: Write<Json> = {
  ...NODE,
  version: 2,
  ref: 2,
  topic: '$lever',
  key: '0000000a',
  meta: { spec, at: 1, leftMs: 10 * MINUTE_MS },
}
const PULL = beatOf('b', { writes: [NODE, ORDER] })

/** The answer of an owner that has written `NODE` and `ORDER`. */
const answerOf = (owner: string, nonce: string): Uint8Array =>
  beatOf(owner, { beat: 2, from: 2, to: 3, writes: [answerWrite(nonce)] }, [NODE, ORDER, answerWrite(nonce)])

const answerWrite = (nonce: string): Write<Json> => ({
  ...NODE,
  version: 3,
  ref: 3,
  topic: ANSWER_TOPIC,
  key: 'nonces',
  meta: [nonce],
})

/** A node that obeys `b` and `c`, and has just seen the order of `b`. `deliver` plays a member that passes on signed messages. */
async function start() {
  const { registry, transport, clock } = await observer({ administrators: ['b', 'c'] })
  onTestFinished(() => void registry.close())
  const events: string[] = []
  registry
    .on('lever_pulled', () => events.push('pulled'))
    .on('lever_rejected', ({ code }) => events.push(code))
  const deliver = (message: Uint8Array, owner = 'b'): number => {
    transport.events.gossip(owner, 'liar', message)
    return registry.levers.list().length
  }
  expect(deliver(PULL)).toBe(0)
  await clock.advance(10)
  const nonce = registry.tracker.list(CHALLENGE_TOPIC)[0]!.key
  return { transport, registry, clock, deliver, events, nonce }
}

test.each([
  [
    'its release',
    (nonce: string) =>
      beatOf('b', { beat: 3, from: 3, to: 4, writes: [{ kind: 'remove', version: 4, ref: 2 }] }, [
        NODE,
        answerWrite(nonce),
      ]),
  ],
  [
    'a release by its restarted author',
    () => beatOf('b', { incarnation: 2_000, to: 2, writes: [NODE, { ...ORDER, meta: { released: true } }] }),
  ],
])('J2 J4: a signed order that is sent again after %s moves nothing', async (_, end) => {
  const { deliver, nonce } = await start()
  const answer = answerOf('b', nonce)
  expect([answer, end(nonce), PULL, answer].map((message) => deliver(message))).toEqual([1, 0, 0, 0])
})

test('L4: a signed order that is sent again after its time, and after a purge, moves nothing', async () => {
  const { deliver, clock, registry, nonce, transport } = await start()
  expect(deliver(answerOf('b', nonce))).toBe(1)
  await clock.advance(30 * MINUTE_MS)
  expect(registry.nodes()).toHaveLength(1)
  const again = { to: 3, writes: [NODE, ORDER, answerWrite(nonce)] }
  deliver(beatOf('b', { ...again, beat: 3 }))
  await clock.advance(100)
  deliver(beatOf('b', { ...again, beat: 4, answers: transport.challenges }))
  await clock.advance(10)
  expect(registry.nodes()).toMatchObject([{}, { status: 'up' }])
  expect([registry.levers.list(), registry.tracker.list(CHALLENGE_TOPIC)]).toEqual([[], []])
})

test('L6: a recording of an order and of its answer moves nothing on a node that missed the release', async () => {
  const first = await start()
  const answer = answerOf('b', first.nonce)
  expect(first.deliver(answer)).toBe(1)
  const { deliver, clock, events } = await start()
  deliver(answer)
  await clock.advance(MINUTE_MS)
  expect(events).toEqual(['ROLLCALL_LEVER_UNCONFIRMED'])
})

test('L6: an answer that a member holds back moves nothing', async () => {
  const { deliver, clock, events, nonce } = await start()
  await clock.advance(CHALLENGE_MS)
  deliver(answerOf('b', nonce))
  await clock.advance(MINUTE_MS)
  expect(events).toEqual(['ROLLCALL_LEVER_UNCONFIRMED'])
})

test('L3 L6: the wait for the answer counts as time of the lever', async () => {
  const { deliver, clock, registry, nonce } = await start()
  await clock.advance(8_990)
  deliver(answerOf('b', nonce))
  expect(registry.levers.list()).toMatchObject([{ leftMs: 10 * MINUTE_MS - 9_000 }])
})

test('L6: only the author can confirm an order', async () => {
  const { deliver, registry, nonce } = await start()
  expect(
    deliver(beatOf('c', { to: 3, writes: [{ ...NODE, key: 'c', meta: {} }, answerWrite(nonce)] }), 'c'),
  ).toBe(0)
  expect(registry.tracker.list(ANSWER_TOPIC)).toHaveLength(1)
})

test('L6: an answer confirms no order that has left with it', async () => {
  const { deliver, registry, events, nonce } = await start()
  deliver(beatOf('b', { beat: 2, to: 4, writes: [NODE, answerWrite(nonce)] }))
  expect([registry.tracker.list(ANSWER_TOPIC).length, events]).toEqual([1, []])
})

test('L6: an answer confirms no order that came after the challenge', async () => {
  const { deliver, registry, nonce } = await start()
  const second = { ...ORDER, version: 3, ref: 3, key: '0000000b' }
  deliver(beatOf('b', { beat: 2, to: 3, writes: [NODE, ORDER, second] }))
  deliver(
    beatOf('b', {
      beat: 3,
      to: 4,
      writes: [NODE, ORDER, second, { ...answerWrite(nonce), version: 4, ref: 4 }],
    }),
  )
  expect(registry.levers.list()).toMatchObject([{ id: '0000000a' }])
})

test('L1 L6: an answer confirms nothing if its author is no administrator by then', async () => {
  const { deliver, registry, nonce } = await start()
  registry.reload({ administrators: [] })
  expect(deliver(answerOf('b', nonce))).toBe(0)
})

test('L4 L6: an answer confirms no order that another administrator has released meanwhile', async () => {
  const { deliver, nonce } = await start()
  const writes = [
    { ...NODE, key: 'c', meta: {} },
    { ...ORDER, meta: { released: true } },
  ]
  deliver(beatOf('c', { writes }), 'c')
  expect(deliver(answerOf('b', nonce))).toBe(0)
})

test('L3 L6: an order whose shortest time ends during the wait for the answer moves nothing', async () => {
  const { deliver, clock, registry, events, nonce } = await start()
  const short = { ...ORDER, version: 3, meta: { spec, at: 1, leftMs: 2_000 } }
  const long = { ...ORDER, version: 4 }
  deliver(beatOf('b', { beat: 2, to: 3, writes: [NODE, short] }))
  deliver(beatOf('b', { beat: 3, to: 4, writes: [NODE, long] }))
  await clock.advance(3_000)
  deliver(beatOf('b', { beat: 4, to: 5, writes: [NODE, long, { ...answerWrite(nonce), version: 5 }] }))
  expect([registry.tracker.list(ANSWER_TOPIC).length, events]).toEqual([1, []])
})

test('an order that is read late has lost the time for which its author has been silent', async () => {
  const { registry, transport, clock } = await observer()
  onTestFinished(() => void registry.close())
  transport.events.gossip('b', 'b', PULL)
  await clock.advance(4_000)
  registry.reload({ administrators: ['b'] })
  await clock.advance(10)
  transport.events.gossip('b', 'b', answerOf('b', registry.tracker.list(CHALLENGE_TOPIC)[0]!.key))
  expect(registry.levers.list().map(({ leftMs }) => leftMs)).toEqual([10 * MINUTE_MS - 4_010])
})
