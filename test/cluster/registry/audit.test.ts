import { expect, test } from 'vitest'
import { MAX_AUDITS } from '../../../src/registry/observers/audit-trail.ts'
import type { Authorize } from '../../../src/registry/api/types.ts'
import type { AuditEvent } from '../../../src/registry/api/events.ts'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'

const TOLD_MS = 2_000

async function audited(
  authorize: Authorize,
  scenario: (net: SimulatedNetwork, a: SimNode, b: SimNode, told: AuditEvent[]) => Promise<void>,
): Promise<void> {
  await simulate({ seed: 1 }, async (net) => {
    const [a, b] = (await cluster(2, { net, each: (at) => (at === 0 ? { authorize } : {}) })) as [
      SimNode,
      SimNode,
    ]
    const told: AuditEvent[] = []
    a.registry.on('audit', (event) => told.push(event))
    await scenario(net, a, b, told)
  })
}

test('each change causes one event that says who did what, and why', async () => {
  let banned = 'Mail'
  await audited(
    (_, { name }) => name !== banned,
    async (net, a, b, told) => {
      const web = b.registry.register({ name: 'Web', version: '1.0.0' })
      b.registry.register({ name: 'Mail', version: '2.0.0' })
      a.registry.register({ name: 'Own', version: '3.0.0' })
      await net.run(TOLD_MS)
      web.update({ weight: 2 })
      await net.run(TOLD_MS)
      banned = 'Web'
      a.registry.reauthorize()
      await net.settle(b.close())
      await net.run(TOLD_MS)
      expect(
        told.map(({ action, nodeName, service, version, reason }) =>
          [action, nodeName, service, version, reason].filter((part) => part !== undefined).join(' '),
        ),
      ).toEqual([
        'register a Own 3.0.0',
        'register b Web 1.0.0',
        'reject b Mail 2.0.0 the option authorize refuses it',
        'update b Web 1.0.0',
        'reject b Web 1.0.0 the option authorize refuses it',
        'unregister b Web 1.0.0 unauthorized',
        'authorize b Mail 2.0.0',
        'unregister b Mail 2.0.0 left',
        'node_down b left',
      ])
      expect(told[1]).toEqual({
        at: expect.any(Number) as number,
        action: 'register',
        node: b.id,
        nodeName: 'b',
        service: 'Web',
        version: '1.0.0',
        instance: web.instance.id,
        reason: undefined,
        omitted: 0,
      })
      expect(told.every(Object.isFrozen)).toBe(true)
    },
  )
})

test('a burst causes at most 1,000 events a second, then one event with the number of omitted ones', async () => {
  await audited(
    () => true,
    async (net, a, _, told) => {
      const burst = (count: number) => {
        for (let n = 0; n < count; n++) a.registry.register({ name: 'Mail', version: '1.0.0' })
      }
      burst(MAX_AUDITS + 5)
      expect(told).toHaveLength(MAX_AUDITS)
      await net.run(999)
      burst(2)
      expect(told).toHaveLength(MAX_AUDITS)
      await net.run(1)
      expect(told.slice(MAX_AUDITS)).toMatchObject([{ action: 'omit', node: a.id, omitted: 7 }])
      burst(1)
      expect(told.at(-1)).toMatchObject({ action: 'register', omitted: 0 })
      burst(MAX_AUDITS)
      await net.settle(a.close())
      expect(told.at(-1)).toMatchObject({ action: 'omit', omitted: 1 })
    },
  )
})
