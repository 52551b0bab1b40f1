import { expect, test } from 'vitest'
import { wait } from '../processes/cluster.ts'
import { runTimeMs } from '../processes/run-time.ts'
import { DOWN_MS, HEALED_MS, PERIOD_MS, PROBE_MS, RELAYED_MS, SLACK_MS } from './host.ts'
import { useHosts } from './hosts.ts'
import { expectNobodyDown, expectSame, expectWritten, expectConnected, write } from './expectations.ts'
import { describeFaults } from './suite.ts'

const HOUR_MS = 3_600_000

describeFaults('time', () => {
  const { cluster, start, jumpClock, freeze, thaw, kill } = useHosts({
    clocks: true,
    // Longer than any pause here, so that no node is purged.
    periods: { tracker: { permdownPeriodMs: 60_000 } },
  })

  test('nothing happens when wall clocks jump by an hour or differ by minutes', async () => {
    const all = await cluster()
    const [a, b, c, d] = all
    const offsets = [
      [a, HOUR_MS],
      [b, -HOUR_MS],
      [c, 180_000],
      [d, -180_000],
    ] as const
    for (const [host, byMs] of offsets) {
      await jumpClock(host, byMs)
      expect(Math.abs((await host.child.ask('wallNow')) - Date.now() - byMs)).toBeLessThan(60_000)
    }
    for (const when of ['then', 'later', 'back']) {
      // Two of the clocks jump back.
      if (when === 'back') for (const host of [a, b]) await jumpClock(host, 0)
      await wait(DOWN_MS)
      for (const host of all) await write(host, { when })
      for (const host of all) await expectWritten(all, host, { when }, RELAYED_MS)
    }
    await expectSame(all)
    expectNobodyDown(all)
  })

  test('a node comes up again when it restarts with a clock that is an hour behind', async () => {
    const all = await cluster()
    const [a, b, c, d, e] = all
    await kill(e)
    for (const host of [a, b, c, d]) await host.waitFor('node_down', e)
    await jumpClock(e, -HOUR_MS)
    await start(e)
    await expectSame(all, all, HEALED_MS)
    for (const host of [a, b, c, d]) {
      expect(host.eventsOf(e, ['node_down']).length).toBeLessThanOrEqual(2)
      expect(host.eventsOf(e).at(-1)!.kind).toBe('service_up')
    }
  })

  test('a node that is frozen for three down periods goes down, and comes up again', async () => {
    const all = await cluster()
    const [a, ...others] = all
    const at = freeze(a)
    for (const other of others) {
      const down = await other.waitFor('service_down', a)
      expect(down.reason).toBe('silent')
      expect(down.at - at).toBeGreaterThan(DOWN_MS - PROBE_MS - PERIOD_MS)
      expect(await runTimeMs(other.child, at, down)).toBeLessThan(DOWN_MS + PERIOD_MS + SLACK_MS)
    }
    await wait(2 * DOWN_MS)
    expect(await Promise.all(others.map(({ child }) => child.ask('providersOf', a.name)))).toEqual([
      [],
      [],
      [],
      [],
    ])
    thaw(a)
    await expectSame(all, all, HEALED_MS)
    await expectConnected(all, HEALED_MS)
    // The frozen node knows that it was frozen, so it does not report other nodes as down.
    expectNobodyDown([a])
    for (const other of others) {
      expect(other.eventsOf(a).map(({ kind }) => kind)).toEqual([
        'service_down',
        'node_down',
        'node_up',
        'service_up',
      ])
      expect(other.eventsOf(a, ['node_up']).map(({ incarnation }) => incarnation)).toEqual([a.incarnation])
      expect(other.child.find('node_down', ({ node }) => node !== a.id)).toBeUndefined()
    }
  })
})
