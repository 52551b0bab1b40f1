import { expect, test } from 'vitest'
import { wait, print } from '../processes/cluster.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { HEALED_MS, PERIOD_MS, RELAYED_MS, SLACK_MS, WATCH_MS, type Host } from './host.ts'
import { useHosts } from './hosts.ts'
import { expectNobodyDown, expectSame, expectWritten, expectConnected, write } from './expectations.ts'
import { describeFaults } from './suite.ts'

/**
 * TCP repeats a lost packet after 0.2 s or more, and then waits twice as long each time. This does not depend on our
 * periods, so they must be long enough for a few losses in a row.
 */
const DOWN_MS = 3_000
const TIMEOUT_MS = 500
const PERIODS = {
  tracker: { downPeriodMs: DOWN_MS, permdownPeriodMs: 3 * DOWN_MS, probeTimeoutMs: TIMEOUT_MS },
  mesh: { dialTimeoutMs: 2_000 },
} as const

/** How long the network has faults. Use a minute or more for a thorough test. */
const BAD_MS = 1_000 * Number(process.env['ROLLCALL_FAULT_SECONDS'] ?? 20)

/**
 * The default broadcast period, and a third of the default down period. In several minutes with such loss, a node was
 * silent for up to 3.1 s.
 */
const DEFAULT_PACE = { broadcastPeriodMs: 1_500, downPeriodMs: 10_000, permdownPeriodMs: 30_000 } as const

/** Longest time until two hosts reconnect. One of them dials after a short random pause, the other only after 2 s. */
const RELINKED_MS = 500 + SLACK_MS

/** Longest time until a lost gossip stream works again. The second check notices it, and the hosts reconnect. */
const RESTREAMED_MS = 2 * WATCH_MS + RELINKED_MS + RELAYED_MS

/** Lets the writers write in turn for some time. Returns the last write of each. */
async function writeFor(ms: number, writers: readonly Host[]): Promise<Map<Host, { n: number }>> {
  const last = new Map<Host, { n: number }>()
  const until = monotonicNow() + ms
  for (let n = 1; monotonicNow() < until; n++) {
    const writer = writers[n % writers.length]!
    last.set(writer, { n })
    await write(writer, { n })
    await wait(50)
  }
  return last
}

/** Measures how long it takes until all hosts see the last write of each writer. */
async function timeUntilAllHave(
  all: readonly Host[],
  last: ReadonlyMap<Host, { n: number }>,
): Promise<number> {
  const elapsedMs = startStopwatch()
  await Promise.all([...last].map(([host, written]) => expectWritten(all, host, written)))
  return elapsedMs()
}

describeFaults('loss', () => {
  const { cluster, partition, heal, addFaults, clearFaults, counts, starve, relieve, killConnection } =
    useHosts({
      periods: PERIODS,
    })

  test('no node goes down with 30 % loss, delays and reordering, and all agree soon afterwards', async () => {
    const all = await cluster({ tracker: DEFAULT_PACE })
    const before = await counts()
    await addFaults({ loss: 0.3, delayMs: 50, jitterMs: 20, reorder: 0.25, repeat: 0.02 })
    const last = await writeFor(BAD_MS, all)
    await clearFaults()
    const ms = await timeUntilAllHave(all, last)
    await expectSame(all)
    print('time until all agree after the faults', [ms])
    expect(ms).toBeLessThan(2 * DEFAULT_PACE.broadcastPeriodMs)
    expectNobodyDown(all)
    await expectConnected(all)
    const { received, lost } = await counts()
    expect((lost - before.lost) / (received - before.received)).toBeGreaterThan(0.2)
  })

  test('a starved host with 30 % loss does not change what the others see of each other', async () => {
    const all = await cluster()
    const e = all[4]
    const others = all.slice(0, 4)
    starve(e, 0.1)
    await addFaults({ loss: 0.3 }, [e], others)
    await addFaults({ loss: 0.3 }, others, [e])
    const last = await writeFor(3 * DOWN_MS, others)
    for (const observer of others) {
      for (const other of others) {
        if (other !== observer) {
          expect(observer.eventsOf(other, ['node_down', 'node_up', 'service_down', 'service_up'])).toEqual([])
        }
      }
    }
    for (const host of others) await expectWritten(others, host, last.get(host)!, 2 * PERIOD_MS + SLACK_MS)
    await clearFaults()
    relieve(e)
    await expectSame(all, all, HEALED_MS + SLACK_MS)
  })

  test('no node goes down when each connection is reset in turn', async () => {
    const all = await cluster()
    for (const one of all) {
      for (const other of all.slice(one.number)) {
        expect(await killConnection(one, other), `${one.name} with ${other.name}`).toBeGreaterThan(0)
        await expectConnected([one, other], RELINKED_MS)
      }
    }
    await expectConnected(all)
    await expectSame(all)
    expectNobodyDown(all)
  })

  test('two hosts reconnect when a connection is reset at one end only', async () => {
    const all = await cluster()
    const [a, b, ...others] = all
    await partition([a], [b])
    expect(await killConnection(a, b)).toBeGreaterThan(0)
    await heal()
    await expectConnected(all, HEALED_MS + SLACK_MS)
    // From now on, the two reach only each other, so no other node can forward their writes.
    await partition([a, b], others)
    for (let round = 1; round <= 3; round++) {
      for (const host of [a, b]) await write(host, { round })
      for (const host of [a, b]) await expectWritten([a, b], host, { round }, RESTREAMED_MS)
      await wait(DOWN_MS)
    }
    for (const [one, other] of [
      [a, b],
      [b, a],
    ] as const) {
      expect(one.eventsOf(other, ['node_down', 'service_down'])).toEqual([])
    }
  })
})
