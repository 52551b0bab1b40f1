import { describe, expect, test } from 'vitest'
import type { Json } from '../../../../src/core/json.ts'
import type { AuditEvent } from '../../../../src/registry/api/events.ts'
import { LEVER_TOPIC, REFRESH_MS } from '../../../../src/registry/operations/levers/order-entry.ts'
import { MAX_LEVER_MS, MAX_LEVERS } from '../../../../src/registry/operations/levers/spec.ts'
import { SimNode } from '../../../../src/testing/index.ts'
import { Monitor } from '../../../../src/tracker/monitors/monitor.ts'
import { onSeeds, ROUGH } from '../../../cluster/scenario.ts'
import {
  ADMINISTRATORS,
  endings,
  leverCluster,
  leverIds,
  MINUTE_MS,
  pull,
  readyVersions,
  TOLD_MS,
  withCluster,
  type LeverCluster,
} from './lever-cluster.ts'

const FREEZE = { kind: 'freeze' } as const
const SPEC = { ...FREEZE, reason: 'by hand', forMs: MINUTE_MS, scope: 'cluster' }
const ORDER = { spec: SPEC, at: 1, leftMs: MINUTE_MS }

/** Writes into the topic of the levers, past all checks. Returns a function that writes again. */
function forge({ tracker, net }: SimNode, meta: Json, id = '0000000a'): (next: Json) => void {
  const monitor = new Monitor()
  net.onEnd(() => monitor.close())
  tracker.track(monitor, LEVER_TOPIC, id, meta)
  return (next) => void tracker.update(monitor, LEVER_TOPIC, id, next)
}

const join = ({ net, caller }: LeverCluster): Promise<SimNode> =>
  SimNode.start({ net, name: 'late', join: [caller.address], options: { administrators: ADMINISTRATORS } })

const frozen = (nodes: readonly SimNode[]): boolean[] => nodes.map(({ registry }) => registry.frozen)

describe('L1: only an administrator moves other nodes', () => {
  test('another node cannot pull or release for the cluster, but can pull for itself', async () => {
    await withCluster(async ({ net, admin, caller, owner }) => {
      const forbidden = expect.objectContaining({ code: 'ROLLCALL_LEVER_FORBIDDEN' }) as Error
      expect(() => pull(caller, FREEZE)).toThrow(forbidden)
      const own = pull(caller, { ...FREEZE, scope: 'node' })
      await net.run(TOLD_MS)
      expect(frozen([caller, owner, admin])).toEqual([true, false, false])
      expect(owner.tracker.list(LEVER_TOPIC)).toEqual([])
      caller.registry.levers.release(own)
      const shared = pull(admin, FREEZE)
      await net.run(TOLD_MS)
      expect(() => caller.registry.levers.release(shared)).toThrow(forbidden)
      expect(leverIds(caller)).toEqual([shared])
    })
  })

  test('a forged order or release moves nothing, and is reported once', async () => {
    await withCluster(async ({ net, admin, caller, owner }) => {
      const id = pull(admin, { kind: 'out-of-service', service: 'Billing' })
      const write = forge(owner, ORDER)
      forge(owner, { released: true }, id)
      await net.run(TOLD_MS)
      write({ ...ORDER, leftMs: 50_000 })
      await net.run(TOLD_MS)
      for (const node of [admin, caller]) {
        expect([node.registry.frozen, leverIds(node)]).toEqual([false, [id]])
        expect(node.registry.diagnostics().levers).toEqual({ inForce: 1, rejected: 2 })
        expect(node.events('lever_rejected')[0]?.payload[0]).toEqual({
          node: owner.id,
          code: 'ROLLCALL_LEVER_FORBIDDEN',
          message:
            'owner published the lever "0000000a", which is ignored: the option administrators does not list its node',
        })
      }
    })
  })

  test('reload ends the levers of a former administrator, and reads those of a new one', async () => {
    await withCluster(async ({ net, admin, caller }) => {
      pull(admin, FREEZE)
      await net.run(TOLD_MS)
      caller.registry.reload({ administrators: [] })
      expect([caller.registry.frozen, endings(caller)]).toEqual([false, ['disallowed']])
      await net.run(2 * REFRESH_MS)
      expect(caller.registry.frozen).toBe(false)
      caller.registry.reload({ administrators: [admin.id] })
      await net.run(TOLD_MS)
      expect(caller.registry.frozen).toBe(true)
      expect(() => caller.registry.reload({ administrators: admin.id as never })).toThrow(
        'a list of node ids',
      )
    })
  })
})

describe('L2: an order is checked', () => {
  test.each<[Json, string]>([
    [null, 'its meta is null'],
    [{ ...ORDER, spec: { ...SPEC, kind: 'explode' } }, 'kind is "explode"'],
    [{ ...ORDER, spec: { ...SPEC, zone: 'a' } }, 'freeze has no field "zone"'],
    [{ ...ORDER, spec: { ...SPEC, reason: '\u001b[2J' } }, 'control characters'],
    [{ ...ORDER, spec: { ...SPEC, forMs: MAX_LEVER_MS + 1 } }, 'forMs is'],
    [{ ...ORDER, spec: { ...SPEC, scope: 'node' } }, 'scope must be cluster'],
    [{ ...ORDER, leftMs: MINUTE_MS + 1 }, 'leftMs is 60001'],
    [{ ...ORDER, at: 'now' }, 'at is "now"'],
  ])('%j moves nothing, and is reported once', async (meta, fault) => {
    await withCluster(async ({ net, admin, caller }) => {
      const write = forge(admin, meta)
      await net.run(TOLD_MS)
      write(meta)
      await net.run(TOLD_MS)
      expect(leverIds(caller)).toEqual([])
      expect(caller.events('lever_rejected').map(({ payload: [event] }) => event)).toEqual([
        { node: admin.id, code: 'ROLLCALL_LEVER_INVALID', message: expect.stringContaining(fault) as string },
      ])
    })
  })

  test('a receiver takes no more than 64 orders of one node', async () => {
    await withCluster(async ({ net, admin, caller }) => {
      for (let count = 0; count < MAX_LEVERS + 3; count++) forge(admin, ORDER, String(10_000_000 + count))
      await net.run(TOLD_MS)
      expect(caller.registry.diagnostics().levers).toEqual({ inForce: MAX_LEVERS, rejected: 3 })
    })
  })
})

describe('L3 L4: a lever ends by itself, and does not come back', () => {
  test('on every node, whatever the wall clocks say; then nothing more is written', async () => {
    await onSeeds(10, ROUGH, async (net) => {
      const { admin, caller, all } = await leverCluster(net)
      admin.jumpWall(-MAX_LEVER_MS)
      caller.jumpWall(MAX_LEVER_MS)
      pull(admin, { ...FREEZE, forMs: 2 * MINUTE_MS })
      await net.run(2 * MINUTE_MS - 1_000)
      expect(frozen(all)).toEqual([true, true, true, true])
      await net.run(1_000 + TOLD_MS)
      expect(all.map(endings)).toEqual(all.map(() => ['expired']))
      expect(frozen(all)).toEqual([false, false, false, false])
      const { version } = admin.registry.diagnostics().self
      await net.run(MINUTE_MS)
      expect(admin.registry.diagnostics().self.version).toBe(version)
      expect(caller.tracker.list(LEVER_TOPIC)).toEqual([])
    })
  })

  test('an order that is written again neither lasts longer, nor changes, nor begins again', async () => {
    await withCluster(async ({ net, admin, caller }) => {
      const write = forge(admin, ORDER)
      await net.run(MINUTE_MS / 2)
      write({ ...ORDER, spec: { ...SPEC, kind: 'out-of-service', service: 'Billing' } })
      await net.run(TOLD_MS)
      expect(caller.registry.levers.list()).toMatchObject([FREEZE])
      await net.run(MINUTE_MS / 2)
      expect(endings(caller)).toEqual(['expired'])
      write(ORDER)
      await net.run(TOLD_MS)
      expect([leverIds(caller), caller.events('lever_pulled').length]).toEqual([[], 1])
    })
  })

  test('an order that arrives without time left moves nothing', async () => {
    await withCluster(async ({ net, admin, caller }) => {
      forge(admin, { ...ORDER, leftMs: 0 })
      await net.run(TOLD_MS)
      expect([caller.events('lever_pulled'), caller.events('degraded')]).toEqual([[], []])
    })
  })

  test('a node that joins late reads the cluster first, freezes, and ends with the others', async () => {
    await withCluster(async (nodes) => {
      const { net, admin, all } = nodes
      for (const { registry } of all) registry.register({ name: 'Billing', version: '1.0.0' })
      pull(admin, FREEZE)
      await net.run(34_000)
      const late = await join(nodes)
      await net.run(TOLD_MS)
      late.registry.register({ name: 'Billing', version: '1.0.0' })
      await net.run(8_000)
      expect([late.registry.frozen, readyVersions(late).length]).toEqual([true, 5])
      // Without the administrator, only its own clock can end the lever.
      net.isolate(admin)
      await net.run(15_000)
      expect(late.registry.frozen).toBe(true)
      await net.run(1_000 + REFRESH_MS)
      expect([late.registry.frozen, endings(late)]).toEqual([false, ['expired']])
    })
  })
})

describe('a node that joins after the administrator fell silent', () => {
  test('does not get the lever, because nobody confirms it', async () => {
    await withCluster(async (nodes) => {
      const { net, admin } = nodes
      pull(admin, FREEZE)
      await net.run(TOLD_MS)
      net.isolate(admin)
      admin.stall(10 * MINUTE_MS)
      await net.run(20_000)
      const late = await join(nodes)
      await net.run(TOLD_MS)
      expect(late.tracker.list(LEVER_TOPIC)).toHaveLength(1)
      await net.run(MINUTE_MS)
      expect(late.events('lever_pulled')).toEqual([])
    })
  })

  test('does not get the lever if the administrator is down by then', async () => {
    await withCluster(async (nodes) => {
      const { net, admin } = nodes
      pull(admin, { ...FREEZE, forMs: 10 * MINUTE_MS })
      await net.run(TOLD_MS)
      admin.crash()
      await net.run(MINUTE_MS)
      const late = await join(nodes)
      await net.run(MINUTE_MS)
      expect(late.events('lever_pulled')).toEqual([])
    })
  })
})

describe('L5: the administrator goes away', () => {
  test.each([
    ['is cut off', ({ net, admin }: LeverCluster) => net.isolate(admin)],
    ['crashes', ({ admin }: LeverCluster) => admin.crash()],
    ['stalls', ({ admin }: LeverCluster) => admin.stall(3 * MINUTE_MS + TOLD_MS)],
  ])('it %s: the lever lasts its time, and no longer', async (_, fail) => {
    await withCluster(async (nodes) => {
      const { net, admin, caller } = nodes
      pull(admin, { ...FREEZE, forMs: 3 * MINUTE_MS })
      await net.run(TOLD_MS)
      fail(nodes)
      await net.run(3 * MINUTE_MS - 2 * TOLD_MS)
      expect(caller.registry.nodes().find(({ name }) => name === 'admin')?.status).toBe('down')
      expect(caller.registry.frozen).toBe(true)
      await net.run(2 * TOLD_MS)
      net.heal()
      expect(caller.registry.frozen).toBe(false)
      await net.run(MINUTE_MS)
      expect([endings(caller), caller.events('lever_pulled').length]).toEqual([['expired'], 1])
    })
  })

  test.each([
    ['closes', ({ net, admin }: LeverCluster) => net.settle(admin.close())],
    ['restarts', ({ admin }: LeverCluster) => admin.restart()],
  ])('it %s: the lever stays', async (_, end) => {
    await withCluster(async (nodes) => {
      const { net, admin, caller } = nodes
      pull(admin, FREEZE)
      await net.run(TOLD_MS)
      await end(nodes)
      await net.run(5 * TOLD_MS)
      expect([caller.registry.frozen, endings(caller)]).toEqual([true, []])
    })
  })

  test('a split heals: each side learns what was pulled and released meanwhile', async () => {
    await onSeeds(10, {}, async (net) => {
      const { admin, deputy, owner, caller, all } = await leverCluster(net)
      const first = pull(admin, { ...FREEZE, forMs: 10 * MINUTE_MS })
      await net.run(TOLD_MS)
      net.partition([admin, owner], [deputy, caller])
      admin.registry.levers.release(first)
      pull(admin, { kind: 'out-of-service', service: 'Short' })
      const second = pull(admin, { kind: 'out-of-service', service: 'Long', forMs: 10 * MINUTE_MS })
      await net.run(2 * MINUTE_MS)
      expect(leverIds(caller)).toEqual([first])
      net.heal()
      await net.run(2 * MINUTE_MS)
      expect(all.map(leverIds)).toEqual(all.map(() => [second]))
      expect(caller.events('lever_pulled').map(({ payload: [{ lever }] }) => lever.id)).toEqual([
        first,
        second,
      ])
      expect(Math.abs((caller.registry.levers.list()[0]?.leftMs ?? 0) - 6 * MINUTE_MS)).toBeLessThan(TOLD_MS)
    })
  })

  test('another administrator releases its lever, and it stays released when the first one is back', async () => {
    await withCluster(async ({ net, admin, deputy, caller, all }) => {
      const id = pull(admin, { ...FREEZE, forMs: 10 * MINUTE_MS })
      await net.run(TOLD_MS)
      net.isolate(admin)
      await net.run(MINUTE_MS)
      deputy.registry.levers.release(id)
      await net.run(TOLD_MS)
      expect(caller.events('lever_ended')[0]?.payload[0]).toMatchObject({ by: { name: 'deputy' } })
      net.heal()
      await net.run(2 * MINUTE_MS)
      expect(all.map(endings)).toEqual(all.map(() => ['released']))
      expect(frozen(all)).toEqual([false, false, false, false])
      await net.run(10 * MINUTE_MS)
      expect(caller.tracker.list(LEVER_TOPIC)).toEqual([])
    })
  })
})

test('every node audits and logs who pulled and released what, why, and until when', async () => {
  const lines: string[] = []
  const write = (line: string): void => void lines.push(line)
  const logger = { debug: write, info: write, warn: write, error: write }
  await withCluster(
    async ({ net, admin, deputy, caller }) => {
      const audits: AuditEvent[] = []
      caller.registry.on('audit', (event) => audits.push(event))
      const end = caller.clock.wallNow() + MINUTE_MS
      const id = pull(admin, { kind: 'out-of-service', service: 'Billing', version: '2.0.0' })
      await net.run(TOLD_MS)
      deputy.registry.levers.release(id)
      await net.run(TOLD_MS)
      const lever = { id, kind: 'out-of-service', reason: 'incident 7', by: { id: admin.id, name: 'admin' } }
      expect(audits).toMatchObject([
        { action: 'lever_pull', node: admin.id, service: 'Billing', reason: 'incident 7', lever },
        { action: 'lever_end', node: deputy.id, nodeName: 'deputy', reason: 'released', lever },
      ])
      expect(Math.abs((audits[0]?.lever?.until ?? 0) - end)).toBeLessThan(100)
      expect(lines.join('\n')).toContain(
        `admin (admin-1) pulled the lever ${id} for 60 s: Billing 2.0.0 is out of service. Reason: incident 7`,
      )
      expect(lines.join('\n')).toContain(
        `the lever ${id} (out-of-service) has ended: released by deputy (deputy-1)`,
      )
    },
    { logger },
  )
})
