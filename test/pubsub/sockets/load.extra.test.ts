import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Registry } from '../../../src/index.ts'
import { createPubSub } from '../../../src/pubsub/index.ts'
import { localNodeOf } from '../../../src/tracker/local-node.ts'
import { freePort } from '../../support/free-port.ts'
import { linkTo } from '../../support/slow-link.ts'
import { stall } from '../../support/stall.ts'
import { waitFor } from '../../support/wait-for.ts'
import { startRegistry, untilOneCluster } from '../../transports/libp2p/dialling/started-registries.ts'
import { numbers, TOPIC } from '../members.ts'

function doubtsOf(registries: readonly Registry[]): string[] {
  const doubts: string[] = []
  for (const { tracker } of registries)
    tracker
      .on('node_suspected', ({ reason }) => doubts.push(reason))
      .on('node_down', ({ reason }) => doubts.push(reason))
  return doubts
}

const waysOf = (registry: Registry) =>
  localNodeOf(registry)
    .pubsub.links()
    .filter(({ node }) => node !== registry.tracker.id)
    .map(({ way }) => way)

test('full speed in both directions on a link of 256 kbit/s takes no node down, and changes still pass', async () => {
  // Nothing listens there, so the nodes find no way around the link.
  const options = { profile: 'lan', advertise: '127.0.0.1:1' } as const
  const port = await freePort()
  const a = await startRegistry({ ...options, listen: `127.0.0.1:${port}` })
  const link = await linkTo(port, 32, 40)
  const b = await startRegistry({ ...options, join: link.address })
  const pubsubs = [a, b].map((registry) =>
    createPubSub(registry, { maxQueueBytes: 100_000 }).on('gap', () => undefined),
  )
  await Promise.all(pubsubs.map((pubsub) => pubsub.whenReady()))
  await waitFor(() => expect([a, b].map(waysOf)).toEqual([['socket'], ['socket']]))
  const doubts = doubtsOf([a, b])
  let heldMs = 0
  for (const end = performance.now() + 15_000; performance.now() < end;) {
    await sleep(5)
    for (const pubsub of pubsubs) for (let n = 0; n < 10; n++) pubsub.publish(TOPIC, new Uint8Array(5_000))
    heldMs = Math.max(heldMs, link.down.freeAt - performance.now())
    if (end - performance.now() < 5_000 && !a.lookup('Late').ok)
      a.register({ name: 'Late', version: '1.0.0' })
  }
  expect(doubts).toEqual([])
  expect(b.lookup('Late').ok).toBe(true)
  expect(heldMs).toBeLessThan(1_500)
  expect(link.down.bytes).toBeGreaterThan(0.5 * 32 * 15_000)
}, 60_000)

test('a slow listener leaves the event loop its turns, and flush waits for it beyond 5 s', async () => {
  const a = await startRegistry({})
  const b = await startRegistry({ join: a.addresses })
  const [sender, receiver] = [createPubSub(a, { publishOnly: true }), createPubSub(b)]
  await Promise.all([sender.whenReady(), receiver.whenReady()])
  const [doubts, seen] = [doubtsOf([a, b]), [] as unknown[]]
  receiver.subscribe(TOPIC, ({ payload }) => {
    stall(50)
    seen.push(payload)
  })
  for (const number of numbers(140)) sender.publish(TOPIC, number)
  const flushed = sender.flush().then(() => seen.length)
  let mostInOneTurn = 0
  for (let before = 0; before < 140; before = seen.length) {
    await turn()
    mostInOneTurn = Math.max(mostInOneTurn, seen.length - before)
  }
  expect(await flushed).toBe(140)
  expect(mostInOneTurn).toBeLessThanOrEqual(2)
  expect([seen, doubts]).toEqual([numbers(140), []])
}, 60_000)

test('twelve members connect to each other, and each gets the first message of each', async () => {
  const seed = await startRegistry({})
  const registries = [seed]
  for (let n = 0; n < 11; n++) registries.push(await startRegistry({ join: seed.addresses }))
  await untilOneCluster(registries)
  const seen = registries.map((registry, number) => {
    const [pubsub, payloads] = [createPubSub(registry), new Set()]
    pubsub.on('gap', () => payloads.add('gap')).subscribe(TOPIC, ({ payload }) => payloads.add(payload))
    pubsub.publish(TOPIC, number)
    return payloads
  })
  await waitFor(() => expect(seen).toEqual(registries.map(() => new Set(numbers(12)))))
}, 90_000)
