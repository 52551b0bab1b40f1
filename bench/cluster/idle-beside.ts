import { setTimeout } from 'node:timers/promises'
import { markdownTable } from '../markdown.ts'
import { expectEqual } from '../services.ts'
import { totalCpuOf, totalWakeUpsOf } from './cpu.ts'
import { printBesideRelease } from './report.ts'
import { allSystems, untilFormed, type Cluster } from './systems.ts'

const FORM_MS = 300_000
/** Until then, the nodes open their last connections. */
const SETTLE_MS = 90_000
const IDLE_MS = 60_000

/** The clusters of all systems start together, because a young process needs more CPU than an old one. */
export async function idleBeside(nodes: number): Promise<string> {
  const clusters = await Promise.all(allSystems().map((start) => start(nodes)))
  for (const cluster of clusters)
    expectEqual('the cluster has formed', await untilFormed(cluster, FORM_MS), true)
  await setTimeout(SETTLE_MS)
  const measure = (
    read: (children: Cluster['children']) => Promise<number>,
    unit: number,
  ): Promise<number[]> =>
    Promise.all(
      clusters.map(async ({ children }) => {
        const before = await read(children)
        await setTimeout(IDLE_MS)
        return (unit * ((await read(children)) - before)) / (IDLE_MS / 1_000) / nodes
      }),
    )
  const [cpu, wakeUps] = await Promise.all([measure(totalCpuOf, 100), measure(totalWakeUpsOf, 1)])
  for (const { fleet } of clusters) await fleet.end()
  const rows = [
    { what: 'CPU, of one core', all: cpu, format: (value: number) => `${value.toFixed(2)} %` },
    // A wake-up is each time that the main thread has slept and runs again.
    { what: 'wake-ups a second', all: wakeUps, format: (value: number) => value.toFixed(1) },
  ]
  printBesideRelease(
    rows.map(({ what, all: [own = NaN, , released = NaN] }) => ({ what, figures: [own, released] })),
  )
  return markdownTable(
    [`idle node of ${nodes}`, 'rollcall', 'Moleculer', 'ratio'],
    rows
      .slice(0, 1)
      .map(({ what, all: [own = NaN, other = NaN], format }) => [
        what,
        format(own),
        format(other),
        (own / other).toFixed(2),
      ]),
  )
}
