import { expect, test } from 'vitest'
import { serve } from '../../../../src/service/index.ts'
import { DOCS, KEYS, keysOf, routeOf, take, TOLD_MS, withFleet } from '../../holds/fleet.ts'
import { examine, expectOnly, summariesOf } from './examined.ts'

test('any node names a hold that was told to end, until its release', () =>
  withFleet(2, async ({ net, nodes: [, b], instanceOf, join }) => {
    const c = await join('c')
    const hold = await take(b!, keysOf(b!)[0]!)
    await net.run(10_000)
    expect(summariesOf(await examine(c))).toEqual([])
    instanceOf(b!).setState('unready')
    await net.run(4_000)
    expect(summariesOf(await examine(c))).toEqual([])
    await net.run(6_000)
    for (const node of [c, b!]) {
      expect(expectOnly(await examine(node), 'hold-overdue')).toMatchObject({
        severity: 'warning',
        summary: 'b was told to release 1 key of Docs, and has not',
        evidence: [
          expect.stringMatching(`^${hold.key} was told 1\\d\\.\\d s ago: .*its instance is not ready`),
        ],
        nodes: [b!.id],
        service: 'Docs',
      })
    }
    hold.release()
    const examination = await examine(c)
    expect(summariesOf(examination)).toEqual([])
    for (const view of examination.views) expect(view).not.toHaveProperty('overdueHolds')
  }))

test('a view counts all overdue holds of an instance that has ended, and has a few short keys', () =>
  withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
    const keys = Array.from({ length: 1_000 }, (_, at) => `${at}${'😀'.repeat(60)}`).filter(
      (key) => routeOf(b!, key) === b!.id,
    )
    await net.settle(Promise.all(keys.map((key) => b!.registry.hold('Docs', key))))
    instanceOf(b!).unregister()
    await net.run(10_000)
    const examination = await examine(a!)
    const { summary, evidence } = expectOnly(examination, 'hold-overdue')
    expect([summary, evidence.length]).toEqual([expect.stringContaining(`${keys.length} keys`), 3])
    expect(JSON.stringify(examination.views[1]?.overdueHolds).length).toBeLessThan(1_000)
  }))

test('any node reports keys that have been uneven for minutes, and names the option movable', () =>
  withFleet(1, async ({ net, nodes: [a], join }) => {
    const holds = await net.settle(Promise.all(KEYS.map((key) => a!.registry.hold('Docs', key))))
    await net.run(180_000)
    const [b, caller] = [await join('b'), await join('caller')]
    const instance = b.registry.register(DOCS)
    const share = () => KEYS.filter((key) => routeOf(b, key, 'hash') === b.id)
    await net.run(100_000)
    expect(summariesOf(await examine(caller))).toEqual([])
    await net.run(30_000)
    expect(expectOnly(await examine(caller), 'keys-uneven')).toMatchObject({
      severity: 'info',
      summary: 'the held keys of Docs have been spread unevenly for minutes',
      evidence: [
        `a holds 60 keys, and the hash gives it ${60 - share().length}`,
        `b holds 0 keys, and the hash gives it ${share().length}`,
      ],
      advice: expect.stringContaining('movable') as unknown,
      service: 'Docs',
    })

    // An instance that was away has had no time yet.
    instance.setState('unready')
    await net.run(5_000)
    instance.clearState()
    await net.run(5_000)
    expect(summariesOf(await examine(caller))).toEqual([])
    await net.run(130_000)
    expectOnly(await examine(caller), 'keys-uneven')

    const moved = share().slice(0, share().length / 2 + 1)
    for (const hold of holds) if (moved.includes(hold.key)) hold.release()
    for (const key of moved) await take(b, key)
    await net.run(130_000)
    expect(summariesOf(await examine(caller))).toEqual([])
  }))

test.each([
  ['a few jobs that stay with the first worker', 6, 0],
  ['keys that wait for the end of an observation', 60, 600_000],
])('%s are no finding', (_, count, observeMs) =>
  withFleet(1, async ({ net, nodes: [a], join }) => {
    await net.settle(Promise.all(KEYS.slice(0, count).map((key) => a!.registry.hold('Docs', key))))
    serve((await join('b')).registry, DOCS, () => undefined, { observeMs }).catch(() => undefined)
    await net.run(180_000)
    expect(summariesOf(await examine(a!))).toEqual([])
  }),
)

test('holds of a service without an instance, and holds that are young, are no finding', () =>
  withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
    await net.run(180_000)
    instanceOf(a!).update({ weight: 1e6 })
    await net.run(TOLD_MS)
    await net.settle(Promise.all(KEYS.map((key) => a!.registry.hold('Docs', key))))
    instanceOf(a!).update({ weight: 1 })
    await net.run(60_000)
    expect(summariesOf(await examine(b!))).toEqual([])
    await net.run(70_000)
    expectOnly(await examine(b!), 'keys-uneven')
    for (const node of [a!, b!]) instanceOf(node).unregister()
    await net.run(TOLD_MS)
    expect((await examine(b!)).findings.map(({ code }) => code)).not.toContain('keys-uneven')
  }))
