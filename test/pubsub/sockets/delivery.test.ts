import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { createRegistry } from '../../../src/index.ts'
import { guardSocket } from '../../../src/presence/index.ts'
import { serve } from '../../../src/service/index.ts'
import { createPubSub } from '../../../src/pubsub/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { waitFor } from '../../support/wait-for.ts'
import { numbers, TOPIC } from '../members.ts'

async function start(join: readonly string[] = []) {
  const registry = await createRegistry({ cluster: CLUSTER, secret: 'the secret of this test', join })
  onTestFinished(() => registry.close())
  const pubsub = createPubSub(registry)
  const seen: unknown[] = []
  pubsub.on('gap', () => seen.push('gap')).subscribe(TOPIC, ({ payload }) => seen.push(payload))
  return { registry, pubsub, seen }
}

test('a node that publishes a burst and closes at once delivers all of it', async () => {
  const a = await start()
  const b = await start(a.registry.addresses)
  await Promise.all([a.pubsub.whenReady(), b.pubsub.whenReady()])
  const brief = await start(a.registry.addresses)
  const payloads = [...numbers(20_000), 'ü'.repeat(2_000_000), 'the last one']
  for (const payload of payloads) brief.pubsub.publish(TOPIC, payload)
  await brief.registry.close()
  for (const { seen } of [a, b, brief]) expect(seen).toEqual(payloads)
}, 30_000)

test('long messages of several senders stay whole, also for a listener that takes its time', async () => {
  const a = await start()
  const all = [a, await start(a.registry.addresses), await start(a.registry.addresses)]
  await Promise.all(all.map(({ pubsub }) => pubsub.whenReady()))
  const got = new Map<string, string[]>()
  a.pubsub.subscribe('long', ({ node, payload }) => {
    got.getOrInsert(node, []).push((payload as Buffer).toString('hex'))
    // Longer than a turn may take, so other channels are read in the middle of a batch.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2)
  })
  const sent = new Map<string, string[]>()
  for (const { pubsub, registry } of all)
    for (const number of numbers(60)) {
      const bytes = randomBytes(number % 20 === 19 ? 400_000 : 9_000)
      sent.getOrInsert(registry.tracker.id, []).push(bytes.toString('hex'))
      pubsub.publish('long', bytes)
    }
  await Promise.all(all.map(({ pubsub }) => pubsub.flush()))
  expect(got).toEqual(sent)
})

test('endless publishing leaves the event loop its turns', async () => {
  const { registry, pubsub, seen } = await start()
  pubsub.subscribe(TOPIC, () => pubsub.publish(TOPIC, 0))
  for (const number of numbers(5_000)) pubsub.publish(TOPIC, number)
  await waitFor(() => expect(seen.length).toBeGreaterThan(20_000))
  await pubsub.close()
  expect(seen.slice(0, 5_000)).toEqual(numbers(5_000))

  const unheard = createPubSub(registry, { name: 'nobody listens', publishOnly: true })
  await unheard.whenReady()
  const timeout = AbortSignal.timeout(1)
  while (!timeout.aborted) {
    unheard.publish(TOPIC, 0)
    await unheard.flush()
  }
})

test('in a shutdown, the listener of a closing WebSocket can still publish', async () => {
  const a = await start()
  const b = await start(a.registry.addresses)
  await Promise.all([a.pubsub.whenReady(), b.pubsub.whenReady()])
  const { server } = await serve(b.registry, { name: 'Chat', version: '1.0.0' }, (_, response) =>
    response.end(),
  )
  new WebSocketServer({ server }).on('connection', (socket) => {
    guardSocket(socket, { until: b.registry.stopping })
    socket.on('close', () => b.pubsub.publish(TOPIC, 'left'))
  })
  await once(new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`), 'open')
  await b.registry.shutdown({ settleMs: 0 })
  expect(a.seen).toEqual(['left'])
})
