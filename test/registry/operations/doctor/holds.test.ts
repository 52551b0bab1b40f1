import { expect, test } from 'vitest'
import { keysOf, routeOf, take, withFleet } from '../../holds/fleet.ts'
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
