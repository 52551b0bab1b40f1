import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { CreateRegistryOptions } from '../../../src/index.ts'
import { createPubSub } from '../../../src/pubsub/index.ts'
import { localNodeOf } from '../../../src/tracker/local-node.ts'
import { forwardPort } from '../../support/forwarded-port.ts'
import { waitFor } from '../../support/wait-for.ts'
import { portOf, startRegistry } from '../../transports/libp2p/dialling/started-registries.ts'
import { createBorrowed } from '../../transports/libp2p/harness.ts'
import { freePort } from '../../support/free-port.ts'
import { TOPIC } from '../members.ts'

const secret = 'the secret of this test'

async function startMember(options: CreateRegistryOptions) {
  const [warnings, seen]: [string[], unknown[]] = [[], []]
  const registry = await startRegistry(options, warnings)
  const { id } = registry.tracker
  const pubsub = createPubSub(registry).on('gap', () => seen.push('gap'))
  pubsub.subscribe(TOPIC, ({ payload, node }) => node !== id && seen.push(payload))
  registry.tracker.on('node_down', () => seen.push('down'))
  const way = () =>
    localNodeOf(registry)
      .pubsub.links()
      .find(({ node }) => node !== id)?.way
  return { id, registry, pubsub, seen, warnings, way }
}

type Member = Awaited<ReturnType<typeof startMember>>

const untilWay = (members: readonly Member[], way: string) =>
  waitFor(() => expect(members.map((each) => each.way())).toEqual(members.map(() => way)))

/** Only the second member can dial, and only through a forwarded port. */
async function oneWayPair(options: CreateRegistryOptions = { secret }, socketPort?: number) {
  // Nothing listens at the advertised addresses, so the nodes find no way around the forwarded port.
  // They differ, because a silent node counts as replaced if another one has its address.
  const own = await freePort()
  const a = await startMember({ ...options, advertise: '127.0.0.1:1', listen: `127.0.0.1:${own}` })
  const port = Object.assign(await forwardPort(own), socketPort && { socketPort })
  const b = await startMember({ ...options, advertise: '127.0.0.1:2', join: port.address })
  await Promise.all([a.pubsub.whenReady(), b.pubsub.whenReady()])
  return { a, b, port, both: [a, b] }
}

/** Both publish in every millisecond until the work has ended. Checks that all has arrived when `flush` resolves. */
async function publishDuring(both: readonly Member[], work: () => Promise<unknown>): Promise<void> {
  const state = { isOver: false, count: 0 }
  for (const { seen } of both) seen.length = 0
  const done = turn()
    .then(work)
    .finally(() => (state.isOver = true))
  for (; !state.isOver || state.count < 10; state.count++) {
    for (const { pubsub } of both) pubsub.publish(TOPIC, state.count)
    await sleep(1)
  }
  await done
  await Promise.all(both.map(({ pubsub }) => pubsub.flush()))
  for (const { seen } of both) {
    expect(seen.filter((each, at) => each !== at).slice(0, 5)).toEqual([])
    expect(seen).toHaveLength(state.count)
  }
}

test.each([{ secret }, {}])(
  'a pair that can dial in one direction has a socket for each sender, and loses nothing at a reset: %o',
  async (options) => {
    const { both, port } = await oneWayPair(options)
    await publishDuring(both, () => untilWay(both, 'socket'))
    const sockets = port.open(true)
    expect(sockets).toHaveLength(2)
    await publishDuring(both, async () => {
      for (const { near } of sockets) near.resetAndDestroy()
      await untilWay(both, 'stream')
      await untilWay(both, 'socket')
    })
    expect(
      both.flatMap(({ warnings }) => warnings.filter((line) => !/127\.0\.0\.1:[12]\b/.test(line))),
    ).toEqual([])
  },
  60_000,
)

test('flush delivers all although the sockets have gone silent', async () => {
  const { both, port } = await oneWayPair()
  await untilWay(both, 'socket')
  const connections = port.open(false)
  for (const socket of port.open(true)) socket.isSilent = true
  await publishDuring(both, () => turn())
  expect(connections.some(({ near }) => !near.destroyed)).toBe(true)
}, 60_000)

test('a connection that goes silent is replaced, although messages pass on the sockets', async () => {
  const { a, b, both, port } = await oneWayPair({ profile: 'lan', downPeriodMs: 16_000 })
  await untilWay(both, 'socket')
  for (const connection of port.open(false)) connection.isSilent = true
  a.registry.register({ name: 'Late', version: '1.0.0' })
  await publishDuring(both, () => b.registry.waitFor('Late', '1.0.0', { timeoutMs: 50_000 }))
}, 90_000)

test('a load balancer that sends the sockets to another node costs only speed, and nobody is blamed', async () => {
  const warnings: string[] = []
  const other = await startRegistry({ secret }, warnings)
  const { a, b, both, port } = await oneWayPair({ secret }, portOf(other))
  const attempts = () => port.connections.filter(({ isSocket }) => isSocket).length
  await publishDuring(both, () => waitFor(() => expect(attempts()).toBeGreaterThanOrEqual(4)))
  expect([a.way(), b.way(), warnings]).toEqual(['stream', 'stream', []])
  expect(both.flatMap(({ registry }) => registry.nodes().map(({ status }) => status))).toEqual(
    Array(4).fill('up'),
  )
  expect(a.registry.diagnostics().rejected).toEqual({})
}, 60_000)

test('the sockets of a node end when it loses its access', async () => {
  const { a, both, port } = await oneWayPair()
  await untilWay(both, 'socket')
  a.registry.reload({ secret: 'another secret, which the peer lacks' })
  await waitFor(() => expect(port.open(true)).toEqual([]))
}, 60_000)

test('a node of fromLibp2p gets its messages on streams', async () => {
  const a = await startMember({})
  const { transport } = await createBorrowed({ join: a.registry.addresses })
  const both = [a, await startMember({ transport })]
  await Promise.all(both.map(({ pubsub }) => pubsub.whenReady()))
  await publishDuring(both, () => untilWay(both, 'stream'))
}, 60_000)
