import { expect, test } from 'vitest'
import { monotonicNow } from '../processes/child-protocol.ts'
import { wait } from '../processes/cluster.ts'
import { runTimeMs } from '../processes/run-time.ts'
import { expectSame } from './expectations.ts'
import { SLACK_MS } from './host.ts'
import { useHosts } from './hosts.ts'
import { describeFaults } from './suite.ts'

const PERIOD_MS = 1_000
const DOWN_MS = 10_000
/** Heartbeats are so rare that only the ages find a silent node in time. The probes take most of `downPeriodMs`. */
const tracker = {
  broadcastPeriodMs: PERIOD_MS,
  maxSilentPeriods: 5,
  downPeriodMs: DOWN_MS,
  permdownPeriodMs: 60_000,
  probePeriodMs: 1_500,
  probeTimeoutMs: 1_500,
}

describeFaults('silence in a cluster with rare heartbeats', () => {
  const { hosts, start, partition } = useHosts({
    size: 12,
    periods: { tracker, mesh: { dialTimeoutMs: 5_000, memberGraceMs: 10_000 } },
  })

  test('a host that is cut off is down after downPeriodMs and one period, and so are the others on it', async () => {
    await start(hosts[0]!)
    await Promise.all(hosts.slice(1).map((host) => start(host)))
    await expectSame(hosts, hosts, 60_000)
    await wait(DOWN_MS / 2)
    const [lost, others] = [hosts.slice(-1), hosts.slice(0, -1)]
    for (const { child } of hosts) child.events.length = 0
    await partition(lost, others)
    const at = monotonicNow()
    for (const observer of hosts) {
      const silent = lost.includes(observer) ? others : lost
      for (const host of silent) {
        const down = await observer.waitFor('node_down', host)
        const tookMs = await runTimeMs(observer.child, at, down)
        expect(down.reason).toBe('silent')
        expect(down.at - at).toBeGreaterThan(DOWN_MS / 2)
        expect(tookMs, `${host.name} on ${observer.name}`).toBeLessThan(DOWN_MS + PERIOD_MS + SLACK_MS)
      }
    }
    for (const observer of others)
      expect(others.flatMap((host) => observer.eventsOf(host, ['node_down']))).toEqual([])
  })
})
