import { afterEach, expect, test } from 'vitest'
import { createRegistry } from '../../../../src/node/create.ts'
import type { Registry } from '../../../../src/registry/registry.ts'
import { libp2pTransport, type ReloadableTransport } from '../../../../src/transports/libp2p/index.ts'
import { delay, Recorder, until } from '../harness.ts'

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

const OLD = 'the old secret of the cluster'
const NEW = 'the new secret of the cluster'

interface Member {
  readonly transport: ReloadableTransport
  readonly registry: Registry
}

async function startMember(secret: string | string[], join: readonly string[] = []): Promise<Member> {
  const transport = await libp2pTransport({ secret, join, maxBackoffMs: 500 })
  const registry = await createRegistry({ transport, flush: 'eager' })
  cleanups.push(() => registry.close())
  return { transport, registry }
}

test('five nodes change their secret while they run, and no lookup fails', async () => {
  const seed = await startMember(OLD)
  const join = seed.transport.addresses()
  const members = [seed]
  for (let n = 0; n < 4; n++) members.push(await startMember(OLD, join))
  seed.registry.register({ name: 'billing', version: '1.0.0', address: 'http://127.0.0.1:1' })
  const areConnected = (): boolean => members.every(({ transport }) => transport.neighbours().length === 4)
  await until('all nodes find each other', areConnected)
  await until('all nodes find the service', () =>
    members.every(({ registry }) => registry.lookupAll('billing').length === 1),
  )
  let [lookups, failures] = [0, 0]
  const timer = setInterval(() => {
    for (const { registry } of members) {
      lookups++
      if (registry.lookupAll('billing').length !== 1) failures++
    }
  }, 2)
  cleanups.push(() => clearInterval(timer))

  for (const secret of [[OLD, NEW], [NEW, OLD], [NEW]]) {
    for (const { transport } of members) {
      transport.reload({ secret })
      // Some neighbours have the old list by now, and some the new one. The node must connect to both kinds again.
      const [neighbour] = transport.neighbours()
      if (neighbour !== undefined) transport.hangUp(neighbour, 'the test wants a new connection')
      await delay(50)
    }
    await until('all nodes are connected again', areConnected)
  }
  expect(lookups).toBeGreaterThan(100)
  expect(failures).toBe(0)

  const stranger = await libp2pTransport({ secret: OLD, join })
  cleanups.push(() => stranger.stop())
  const events = new Recorder()
  await stranger.start(events)
  await until('the old secret is refused', () => events.codes().includes('ROLLCALL_PEER_REFUSED'))
})

test('reload changes secret, allow and authorize of a registry that created its transport itself', async () => {
  const options = { profile: 'local', secret: OLD } as const
  const a = await createRegistry({ ...options, name: 'a' })
  const b = await createRegistry({ ...options, name: 'b', join: a.addresses })
  cleanups.push(
    () => a.close(),
    () => b.close(),
  )
  b.register({ name: 'billing', version: '1.0.0' })
  await a.waitFor('billing', undefined, { timeoutMs: 30_000 })
  a.reload({ authorize: () => false })
  expect(a.lookup('billing').ok).toBe(false)
  a.reload({ authorize: () => true, secret: [OLD, NEW] })
  expect(a.lookup('billing').ok).toBe(true)

  const c = await createRegistry({ ...options, name: 'c', secret: NEW, join: a.addresses })
  cleanups.push(() => c.close())
  await c.waitFor('billing', undefined, { timeoutMs: 30_000 })
  await until('a knows c', () => a.nodes().some(({ name }) => name === 'c'))
  expect(() => a.reload({ allow: [], secret: 'short' })).toThrow(/at least 16 bytes/)
  a.reload({ allow: [c.tracker.id] })
  await until('b is gone', () => !a.lookup('billing').ok)
  expect(a.nodes().map(({ name }) => name)).toEqual(['a', 'c'])
})

test('reload disconnects a peer that allow no longer lists, and an invalid value changes nothing', async () => {
  const a = await libp2pTransport()
  const b = await libp2pTransport({ join: [] })
  cleanups.push(
    () => a.stop(),
    () => b.stop(),
  )
  await a.start(new Recorder())
  await b.start(new Recorder())
  b.learn(a.id, a.addresses())
  await until('the nodes are connected', () => a.neighbours().length === 1)
  expect(() => a.reload({ secret: 'short', allow: [] })).toThrow(/at least 16 bytes/)
  a.reload({ allow: [b.id] })
  await delay(50)
  expect(a.neighbours()).toEqual([b.id])
  a.reload({ allow: [] })
  await until('the peer is disconnected', () => a.neighbours().length === 0)
})
