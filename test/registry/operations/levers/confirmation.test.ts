import { expect, test } from 'vitest'
import type { Entry } from '../../../../src/core/frame.ts'
import type { Json } from '../../../../src/core/json.ts'
import { Answers } from '../../../../src/registry/operations/levers/answers.ts'
import {
  ANSWER_TOPIC,
  CHALLENGE_MS,
  CHALLENGE_TOPIC,
  newNonce,
  REFRESH_MS,
} from '../../../../src/registry/operations/levers/order-entry.ts'
import { MAX_LEVER_MS, MAX_LEVERS } from '../../../../src/registry/operations/levers/spec.ts'
import type { SimNode } from '../../../../src/testing/index.ts'
import { Monitor } from '../../../../src/tracker/monitors/monitor.ts'
import { leverIds, MINUTE_MS, pull, TOLD_MS, withCluster } from './lever-cluster.ts'

// L6 in a cluster. `replay.test.ts` has the attacks.

const OUT = { kind: 'out-of-service', service: 'Billing' } as const

const writesOf = ({ registry }: SimNode): number => registry.diagnostics().self.version

test.each([MAX_LEVER_MS, -MAX_LEVER_MS])(
  'a wall clock that is off by %i ms changes nothing',
  async (offMs) => {
    await withCluster(async ({ net, admin, caller }) => {
      caller.jumpWall(offMs)
      const id = pull(admin, OUT)
      await net.run(200)
      expect([leverIds(caller), caller.events('lever_rejected')]).toEqual([[id], []])
    })
  },
)

test('a node needs no connection to the administrator', async () => {
  await withCluster(async ({ net, admin, caller }) => {
    net.partition([admin], [caller])
    await net.run(MINUTE_MS)
    expect(caller.transport.neighbours()).not.toContain(admin.id)
    const id = pull(admin, OUT)
    await net.run(TOLD_MS)
    expect(leverIds(caller)).toEqual([id])
  })
})

test('a process that was stopped does not apply a lever that expired meanwhile', async () => {
  await withCluster(async ({ net, admin, caller }) => {
    caller.stall(15_000)
    pull(admin, { ...OUT, forMs: 10_000 })
    await net.run(MINUTE_MS)
    expect(caller.events('lever_pulled')).toEqual([])
  })
})

test('a lever ends only after its successor has begun', async () => {
  await withCluster(async ({ net, admin, caller }) => {
    const first = pull(admin, OUT)
    await net.run(TOLD_MS)
    const inForce: string[][] = []
    caller.registry.on('lever_ended', () => inForce.push(leverIds(caller)))
    const second = pull(admin, OUT)
    admin.registry.levers.release(first)
    await net.run(TOLD_MS)
    expect(inForce).toEqual([[second]])
  })
})

test('a lever ends although nobody confirms its successor', async () => {
  await withCluster(async ({ net, admin, caller }) => {
    const first = pull(admin, OUT)
    await net.run(TOLD_MS)
    pull(admin, OUT)
    // The release must not overtake the order.
    await net.run(6)
    admin.registry.levers.release(first)
    await net.run(24)
    admin.crash()
    await net.run(CHALLENGE_MS + TOLD_MS)
    expect([leverIds(caller), caller.events('lever_pulled').length]).toEqual([[], 1])
  })
})

test('a node that cannot publish says so, and gets the lever when it can', async () => {
  await withCluster(
    async ({ net, admin, caller }) => {
      using monitor = new Monitor()
      for (let key = 0; key < 1_000; key++) caller.tracker.track(monitor, ANSWER_TOPIC, String(key), null)
      const id = pull(admin, OUT)
      await net.run(TOLD_MS)
      expect(caller.events('lever_rejected').map(({ payload: [event] }) => event)).toEqual([
        {
          node: admin.id,
          code: 'ROLLCALL_LEVER_UNCONFIRMED',
          message: expect.stringContaining('the limit of maxEntriesPerNode') as string,
        },
      ])
      monitor.close()
      await net.run(REFRESH_MS)
      expect(leverIds(caller)).toEqual([id])
    },
    { maxEntriesPerNode: 5 },
  )
})

test('many levers at once cost each node at most two challenges, and no entry stays', async () => {
  await withCluster(async ({ net, admin, caller }) => {
    const before = writesOf(caller)
    for (let count = 0; count < MAX_LEVERS; count++) pull(admin, OUT)
    await net.run(CHALLENGE_MS + 2 * TOLD_MS)
    expect(leverIds(caller)).toHaveLength(MAX_LEVERS)
    // A challenge and its removal are two writes.
    expect(writesOf(caller) - before).toBeLessThanOrEqual(4)
    expect([CHALLENGE_TOPIC, ANSWER_TOPIC].flatMap((topic) => caller.tracker.list(topic))).toEqual([])
  })
})

test('a flood of challenges gets 20 answers a second, and none without a lever', async () => {
  await withCluster(async ({ net, admin, owner }) => {
    const answersInOneSecond = async (): Promise<number> => {
      using monitor = new Monitor()
      for (let count = 0; count < 200; count++) {
        owner.tracker.track(monitor, CHALLENGE_TOPIC, newNonce(), admin.id)
        owner.tracker.flush()
        await net.run(5)
      }
      return admin.tracker.list(ANSWER_TOPIC).length
    }
    expect(await answersInOneSecond()).toBe(0)
    pull(admin, OUT)
    const answers = await answersInOneSecond()
    expect(answers).toBeGreaterThan(10)
    expect(answers).toBeLessThanOrEqual(20)
  })
})

test('many nodes are answered in small entries, in the order in which they asked', async () => {
  await withCluster(async ({ net, admin }) => {
    pull(admin, OUT)
    await net.run(CHALLENGE_MS + TOLD_MS)
    const answers = new Answers(admin.tracker, admin.clock)
    net.onEnd(() => answers.stop())
    const nonces = Array.from({ length: 120 }, newNonce)
    for (const [at, key] of nonces.entries())
      answers.read({ node: `n${at}`, topic: CHALLENGE_TOPIC, key, meta: admin.id } as Entry<Json>)
    await net.run(TOLD_MS)
    expect(admin.tracker.list(ANSWER_TOPIC).map(({ meta }) => meta)).toEqual(
      [0, 50, 100].map((at) => nonces.slice(at, at + 50)),
    )
  })
})
