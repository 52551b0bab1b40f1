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
async function orphan({ net, admin, caller }: LeverCluster): Promise<string> {
  const id = pull(admin, SPEC)
  await net.run(TOLD_MS)
  net.isolate(caller)
  await net.run(40_000)
  admin.registry.levers.release(id)
  await net.run(TOLD_MS)
  await net.settle(admin.close())
  net.heal()
  await net.run(MINUTE_MS)
  expect(leverIds(caller)).toEqual([id])
  return id
}

describe('a lever that only a node that was cut off still obeys', () => {
  test('another administrator releases it, although it has ended there', () =>
    withCluster(async (nodes) => {
      const { net, deputy, caller } = nodes
      const id = await orphan(nodes)
      expect(deputy.registry.levers.release(id)).toMatchObject({ id, kind: 'out-of-service' })
      await net.run(TOLD_MS)
      expect(caller.events('lever_ended')[0]?.payload[0]).toMatchObject({
        reason: 'released',
        by: { name: 'deputy' },
      })
      expect(() => deputy.registry.levers.release(id)).toThrow(/is in force$/)
      await net.run(SPEC.forMs)
      expect(caller.tracker.list(LEVER_TOPIC)).toEqual([])
    }))

  test('an administrator that has never seen it ends it too, and says so', () =>
    withCluster(async (nodes) => {
      const { net, deputy, caller } = nodes
      const id = await orphan(nodes)
      net.isolate(caller)
      await deputy.restart()
      await net.run(MINUTE_MS)
      net.heal()
      await net.run(MINUTE_MS)
      expect(() => deputy.registry.levers.release(id)).toThrow('Nodes that still have it are told to end it')
      await net.run(TOLD_MS)
      expect(endings(caller)).toEqual(['released'])
    }))

  test('nothing is published by another node, for a bad id, or beside the release of the author', () =>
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
        expect(registry.tracker.list(LEVER_TOPIC)).toMatchObject([
          { node: admin.id, meta: { released: true } },
        ])
      }
    }))
})

describe.each([
  ['stop', 3_000],
  ['stop', 30 * MINUTE_MS],
  ['crash', 3_000],
  ['crash', 2 * MINUTE_MS],
])('after a %s of its administrator, and a restart %i ms later, a lever', (how, ms) => {
  async function restart({ net, admin }: LeverCluster): Promise<string> {
    const id = pull(admin, SPEC)
    await net.run(TOLD_MS)
    if (how === 'stop') await net.settle(admin.close())
    else admin.crash()
    await net.run(ms)
    await admin.restart()
    await net.run(MINUTE_MS)
    return id
  }

  test('stays until its time is over, and is not published again', () =>
    withCluster(async (nodes) => {
      const { net, admin, caller, owner, deputy } = nodes
      const id = await restart(nodes)
      const { reportedLevers, findings } = await net.settle(admin.registry.examine())
      expect([leverIds(caller), leverIds(admin), admin.tracker.list(LEVER_TOPIC)]).toEqual([[id], [], []])
      expect(reportedLevers).toMatchObject([
        { lever: { id, ...SPEC, by: { id: admin.id } }, nodes: [caller.id, deputy.id, owner.id] },
      ])
      expect(findings).toMatchObject([{ code: 'lever-missing', nodes: [admin.id] }])
      await net.run(SPEC.forMs)
      expect(endings(caller)).toEqual(['expired'])
    }))

  test('is released by that administrator', () =>
    withCluster(async (nodes) => {
      const { net, admin, caller } = nodes
      const id = await restart(nodes)
      expect(admin.registry.levers.release(id)).toMatchObject({ id, ...SPEC })
      await net.run(TOLD_MS)
      expect(endings(caller)).toEqual(['released'])
      expect(await net.settle(admin.registry.examine())).toMatchObject({ reportedLevers: [], findings: [] })
    }))

  test('ends when a node no longer lists that administrator', () =>
    withCluster(async (nodes) => {
      await restart(nodes)
      nodes.caller.registry.reload({ administrators: [nodes.deputy.id] })
      expect(endings(nodes.caller)).toEqual(['disallowed'])
    }))
})

test('a node that has missed a release learns of it when it returns', () =>
  withCluster(async ({ net, admin, caller }) => {
    const id = pull(admin, SPEC)
    await net.run(TOLD_MS)
    net.isolate(caller)
    admin.registry.levers.release(id)
    await net.run(30 * MINUTE_MS)
    net.heal()
    await net.run(MINUTE_MS)
    expect(endings(caller)).toEqual(['released'])
  }))
