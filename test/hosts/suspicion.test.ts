import { spawn } from 'node:child_process'
import { cpus } from 'node:os'
import { expect, test } from 'vitest'
import { wait } from '../processes/cluster.ts'
import { until } from '../processes/fleet.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { SLACK_MS } from './host.ts'
import { useHosts } from './hosts.ts'
import { expectNobodyDown, expectSame } from './expectations.ts'
import { describeFaults } from './suite.ts'

/** The default periods, because the documentation promises times for them. */
const PROBE_MS = 1_000
const DEFAULTS = {
  broadcastPeriodMs: 1_500,
  downPeriodMs: 30_000,
  permdownPeriodMs: 1_200_000,
  probePeriodMs: PROBE_MS,
  probeTimeoutMs: PROBE_MS,
} as const
const BAD_MS = 20_000

/** Keeps all CPUs busy until the work is done. */
async function withBusyCpus(work: () => Promise<void>): Promise<void> {
  const burners = cpus().map(() => spawn(process.execPath, ['--eval', 'for (;;);'], { stdio: 'ignore' }))
  try {
    await work()
  } finally {
    for (const burner of burners) burner.kill('SIGKILL')
  }
}

describeFaults('suspicion', () => {
  const { cluster, addFaults, clearFaults, freeze, thaw, killConnection } = useHosts({
    periods: { tracker: DEFAULTS },
  })

  test('suspicions because of busy CPUs and 30 % loss end soon afterwards, and no node goes down', async () => {
    const all = await cluster()
    await withBusyCpus(async () => {
      await addFaults({ loss: 0.3 })
      await wait(BAD_MS)
    })
    await clearFaults()
    const at = monotonicNow()
    const suspected = all.flatMap(({ child }) => child.events.filter(({ kind }) => kind === 'node_suspected'))
    for (const { name, child } of all) {
      // TCP may still wait before it repeats a packet. After that, a probe must succeed.
      await until(
        async () => (await child.ask('nodes')).every(({ suspicion: suspect }) => suspect === undefined),
        {
          what: `${name} suspects nobody`,
          deadlineMs: 4 * PROBE_MS + SLACK_MS,
        },
      )
    }
    const trustedMs = (monotonicNow() - at).toFixed(0)
    process.stdout.write(`      false suspicions: ${suspected.length}, and none left after ${trustedMs} ms\n`)
    // Twenty pairs of hosts were probed, each some twenty times.
    expect(suspected.length).toBeLessThan(40)
    await expectSame(all)
    expectNobodyDown(all)
  })

  test('a frozen host is suspected by all others within 4 s, and by none soon after it continues', async () => {
    const all = await cluster()
    const e = all[4]
    const others = all.slice(0, 4)
    // Slow handshakes count as load, which lengthens the probes. `awareness` is rounded, so wait two more periods at 0.
    for (const { name, child } of others)
      await until(async () => (await child.ask('diagnostics')).awareness === 0, {
        what: `${name} has no load`,
        deadlineMs: 40_000,
      })
    await wait(2 * PROBE_MS)
    const elapsedMs = startStopwatch()
    freeze(e)
    // One host loses its connection now, so it asks the others and dials the frozen host.
    expect(await killConnection(others[0]!, e)).toBeGreaterThan(0)
    for (const host of others) await host.waitFor('node_suspected', e, 4 * PROBE_MS + SLACK_MS)
    expect(elapsedMs()).toBeLessThan(4 * PROBE_MS + SLACK_MS)
    thaw(e)
    for (const host of others) await host.waitFor('node_recovered', e, 4 * PROBE_MS + SLACK_MS)
    expectNobodyDown(all)
    for (const host of all) {
      for (const other of others) expect(host.eventsOf(other, ['node_suspected'])).toEqual([])
    }
  })
})
