import { expect, onTestFinished } from 'vitest'
import { createRegistry, Monitor } from '../../src/index.ts'
import { createPubSub } from '../../src/pubsub/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { waitFor } from '../support/wait-for.ts'
import { startNode } from './nodes.ts'
import { testWithRelease } from './release.ts'

const options = { secret: 'a secret that both versions share', maxEntriesPerNode: 3, flush: 'eager' } as const

testWithRelease(
  'members that have all the entries they may have meet through a released node',
  async (released) => {
    const old = await startNode(released, options)
    using monitor = new Monitor()
    const start = async (name: string) => {
      const registry = await createRegistry({
        ...options,
        cluster: CLUSTER,
        join: old.addresses,
        logger: false,
      })
      onTestFinished(() => registry.close())
      for (const key of ['1', '2', '3']) registry.tracker.track(monitor, 'room', key, {})
      expect(() => registry.tracker.track(monitor, 'room', '4', {})).toThrow('maxEntriesPerNode')
      const pubsubs = Array.from({ length: 32 }, (_, number) =>
        createPubSub(registry, { name: `${number}`.padEnd(64, '.'), subscribedOnly: true }),
      )
      const seen: unknown[] = []
      for (const pubsub of pubsubs)
        pubsub.on('gap', () => seen.push('gap')).subscribe('room', ({ payload }) => seen.push(payload))
      await Promise.all(pubsubs.map((pubsub) => pubsub.whenReady()))
      registry.register({ name, version: '1.0.0' })
      return { registry, pubsubs, seen }
    }
    const [a, b] = [await start('A'), await start('B')]
    await waitFor(async () => expect(await old.ask('found')).toEqual(['A', 'B']))
    expect(await old.ask('examine')).toEqual([])

    for (const pubsub of a.pubsubs) pubsub.publish('room', 'hello')
    await a.registry.close()
    await waitFor(async () => expect(await old.ask('peers')).toEqual([b.registry.tracker.id]))
    expect(b.seen).toEqual(Array(32).fill('hello'))
    expect(String(await old.ask('events'))).not.toContain('ROLLCALL_')
  },
)
