import { setTimeout } from 'node:timers/promises'
import { createRegistry, Monitor, type CreateRegistryOptions, type Registry } from '../../src/index.ts'
import { cpuSecondsOf } from './cpu.ts'
import { buildEntry, startBuilt } from './nodes.ts'
import type { Row } from './report.ts'

/** Nothing periodic happens during the measurement. */
const QUIET = {
  secret: 'the secret of this benchmark',
  broadcastPeriodMs: 60_000,
  probePeriodMs: 60_000,
  syncPeriodMs: 600_000,
  downPeriodMs: 600_000,
} as const
const JOINS = 8
/** Time for the first sync and the first beats of a newcomer. */
const SYNC_MS = 500
const BEATS = 200
const REPEAT_MS = 3_000

/** Measures what each kind of work costs a young process. The simulation charges these times to a node with a share of a CPU. */
export async function work(): Promise<Row[]> {
  const { fleet, children, seed } = await startBuilt(buildEntry(), 1, QUIET)
  const pid = children[0]?.pid ?? NaN
  const join = async (options: CreateRegistryOptions = {}): Promise<Registry> => {
    const registry = await createRegistry({ ...QUIET, join: seed, joinTimeoutMs: 10_000, ...options })
    await setTimeout(SYNC_MS)
    return registry
  }
  /** @param act - returns how many times it did the work */
  const measure = async (what: string, act: () => Promise<number>): Promise<Row> => {
    const before = await cpuSecondsOf(pid)
    const count = await act()
    return { what, figure: `${((1_000 * ((await cpuSecondsOf(pid)) - before)) / count).toFixed(2)} ms` }
  }
  const withPeer = async (
    what: string,
    options: CreateRegistryOptions,
    act: (peer: Registry) => Promise<number>,
  ): Promise<Row> => {
    await using peer = await join(options)
    return await measure(what, () => act(peer))
  }
  const repeated =
    (countOf: (peer: Registry) => number) =>
    async (peer: Registry): Promise<number> => {
      const before = countOf(peer)
      await setTimeout(REPEAT_MS)
      return countOf(peer) - before
    }
  const rows = [
    await measure('a node joins through it, and leaves', async () => {
      for (let count = 0; count < JOINS; count++) await (await join()).close()
      return JOINS
    }),
    await withPeer('it receives a beat', {}, async ({ tracker }) => {
      for (let count = 0; count < BEATS; count++) {
        tracker.track(new Monitor(), 'topic', `key-${count}`, {})
        tracker.flush()
        await setTimeout(15)
      }
      return BEATS
    }),
    await withPeer(
      'it answers a probe',
      { probePeriodMs: 25 },
      repeated((peer) => peer.diagnostics().nodes.find(({ neighbour }) => neighbour)?.probes?.asked ?? NaN),
    ),
    await withPeer(
      'it answers a sync without entries',
      { broadcastPeriodMs: 100, syncPeriodMs: 100, maxSilentPeriods: 1_000 },
      repeated((peer) => peer.diagnostics().syncs.periodic.begun),
    ),
  ]
  await fleet.end()
  return rows
}
