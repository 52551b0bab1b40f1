import { describe, expect, test } from 'vitest'
import { LEVER_TOPIC } from '../../../../src/registry/operations/levers/order-entry.ts'
import {
  endings,
  leverIds,
  MINUTE_MS,
  pull,
  TOLD_MS,
  withCluster,
  type LeverCluster,
} from './lever-cluster.ts'

const SPEC = { kind: 'out-of-service', service: 'Billing', forMs: 60 * MINUTE_MS } as const

/** The caller is cut off while the lever ends and its administrator closes. Returns the id of the lever. */
async function orphan({ net, admin, caller }: LeverCluster, isReleased = true): Promise<string> {
  const id = pull(admin, SPEC)
  await net.run(TOLD_MS)
  net.isolate(caller)
  await net.run(40_000)
  if (isReleased) admin.registry.levers.release(id)
  await net.run(TOLD_MS)
  await net.settle(admin.close())
  net.heal()
  await net.run(MINUTE_MS)
  expect(leverIds(caller)).toEqual([id])
  return id
}

describe('a lever that only a node that was cut off still obeys', () => {
  test.each([
    ['released', true],
    ['abandoned', false],
  ])('another administrator releases it, although it was %s there', (_, isReleased) =>
    withCluster(async (nodes) => {
      const { net, deputy, caller } = nodes
      const id = await orphan(nodes, isReleased)
      expect(deputy.registry.levers.release(id)).toMatchObject({ id, kind: 'out-of-service' })
      await net.run(TOLD_MS)
      expect(caller.events('lever_ended')[0]?.payload[0]).toMatchObject({
        reason: 'released',
        by: { name: 'deputy' },
      })
      expect(() => deputy.registry.levers.release(id)).toThrow(/is in force$/)
      await net.run(SPEC.forMs)
      expect(caller.tracker.list(LEVER_TOPIC)).toEqual([])
    }),
  )

  test('an administrator that has never seen it ends it too, and says so', () =>
    withCluster(async (nodes) => {
      const { net, deputy, caller } = nodes
      const id = await orphan(nodes)
      await deputy.restart()
      await net.run(MINUTE_MS)
      expect(() => deputy.registry.levers.release(id)).toThrow('Nodes that still have it are told to end it')
      await net.run(TOLD_MS)
      expect(endings(caller)).toEqual(['released'])
    }))

  test('nothing is published by another node, for a bad id, or while the author is up', () =>
    withCluster(async ({ net, admin, deputy, owner }) => {
      const id = pull(admin, SPEC)
      await net.run(TOLD_MS)
      admin.registry.levers.release(id)
      await net.run(TOLD_MS)
      const attempts = [
        [owner, '0000000a'],
        [deputy, 'no id'],
        [deputy, id],
        [admin, id],
      ] as const
      for (const [{ registry }, given] of attempts) {
        expect(() => registry.levers.release(given)).toThrow(/is in force$/)
        expect(registry.tracker.list(LEVER_TOPIC)).toEqual([])
      }
    }))
})

test.each([3_000, 2 * MINUTE_MS])(
  'an administrator that crashed and restarts after %d ms has abandoned its lever',
  (ms) =>
    withCluster(async ({ net, admin, caller }) => {
      pull(admin, SPEC)
      await net.run(TOLD_MS)
      admin.crash()
      await net.run(ms)
      await admin.restart()
      await net.run(MINUTE_MS)
      expect(endings(caller)).toEqual(['abandoned'])
    }),
)
