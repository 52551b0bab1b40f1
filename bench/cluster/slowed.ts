import { availableParallelism } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import type { Child } from '../../test/processes/fleet.ts'
import { freePort } from '../../test/support/free-port.ts'
import { markdownTable } from '../markdown.ts'
import { totalCpuOf } from './cpu.ts'
import { newFleet } from './nodes.ts'
import { slowedClock } from './slowed-clock.ts'
import type { SlowedCommands } from './slowed-node.ts'

// All times are seconds on the slowed clock.

const SETTLE_S = 70
/** The last part of that time shows the CPU of an idle node. */
const IDLE_S = 10
const AFTER_KILL_S = 20
const LIMITS_S = { forming: 120, change: 35 }
const POLL_MS = 50

export interface Setup {
  readonly nodes: number
  /** How many times slower the clocks go. */
  readonly slower: number
  readonly seeds: number
}

type Node = Child<SlowedCommands>

const format = (seconds: number, limit: number): string =>
  seconds < Infinity ? `${seconds.toFixed(1)} s` : `over ${limit} s`

/** Starts the processes together and lets them settle. Then one registers a service, one is killed, and a tenth are killed. */
export async function slowed(entry: string, { nodes, slower, seeds }: Setup): Promise<string> {
  const now = (): number => performance.now() / 1_000 / slower
  const wait = (seconds: number): Promise<void> => setTimeout(1_000 * seconds * slower)
  const fleet = await newFleet<SlowedCommands>('slowed-node')
  const addresses: string[] = []
  while (addresses.length < seeds) addresses.push(`127.0.0.1:${await freePort()}`)
  const env = slowedClock(slower)
  const startedAt = now()
  const all = Array.from({ length: nodes }, () => fleet.spawn({ env }))
  const killed = new Set<string>()
  const nameOf = (node: Node): string => `service-${node.pid}`
  const living = (): Node[] => all.filter((node) => !killed.has(nameOf(node)))
  /** The downs and suspicions of living nodes. Call it before a kill, because later ones of that node are right. */
  const wrong = new Set<object>()
  const noteWrong = (): void => {
    for (const event of all.flatMap(({ events }) => events))
      if (['service_down', 'suspected'].includes(event.kind) && !killed.has(event.name ?? ''))
        wrong.add(event)
  }
  const untilAll = async (
    hasSeen: (node: Node) => boolean,
    limit: number,
    since = now(),
  ): Promise<string> => {
    while (!living().every(hasSeen) && now() - since < limit) await setTimeout(POLL_MS)
    return format(living().every(hasSeen) ? now() - since : Infinity, limit)
  }
  const kill = (victims: readonly Node[]): Promise<string> => {
    noteWrong()
    for (const victim of victims) {
      killed.add(nameOf(victim))
      victim.signal('SIGKILL')
    }
    const hasSeen = (node: Node): boolean =>
      victims.every((victim) => node.find('service_down', ({ name }) => name === nameOf(victim)))
    return untilAll(hasSeen, LIMITS_S.change)
  }

  const starts = all.map((node, at) => {
    const listen = addresses[at] ?? '127.0.0.1:0'
    const options = { name: nameOf(node), secret: 'the secret of this benchmark', listen, join: addresses }
    return node.ask('start', entry, options, nameOf(node), nodes)
  })
  await Promise.all(starts)
  const formed = await untilAll((node) => node.find('formed') !== undefined, LIMITS_S.forming, startedAt)
  await wait(SETTLE_S - IDLE_S)
  const settledCpuS = await totalCpuOf(all)
  const seedCpuS = await totalCpuOf(all.slice(0, 1))
  await wait(IDLE_S)
  const idlePercent = (100 * ((await totalCpuOf(all)) - settledCpuS)) / IDLE_S / nodes
  const neighbours = await Promise.all(all.map((node) => node.ask('neighbours')))
  void all.at(-1)?.ask('write')
  const written = await untilAll((node) => node.find('service_up') !== undefined, LIMITS_S.change)
  const one = await kill(all.slice(-2, -1))
  await wait(AFTER_KILL_S)
  const tenth = await kill(all.filter((_, at) => at % 10 === 5))
  // Nodes that are hidden or slow go down only after `downPeriodMs`.
  await wait(AFTER_KILL_S)
  noteWrong()
  await fleet.end()

  const count = (kind: string): string =>
    String(
      all.flatMap(({ events }) => events).filter((event) => event.kind === kind && wrong.has(event)).length,
    )
  const share = (100 * availableParallelism() * slower) / nodes
  console.log(`most connections of one node: ${Math.max(...neighbours)}`)
  return markdownTable(
    [
      `${nodes} processes, ${seeds === 1 ? 'one seed' : `${seeds} seeds`}`,
      `${share.toFixed(0)} % of a core each`,
    ],
    [
      ['start → all see all', formed],
      [
        `CPU of a node until ${SETTLE_S - IDLE_S} s later`,
        `${(settledCpuS / nodes).toFixed(1)} s, the first seed ${seedCpuS.toFixed(1)} s`,
      ],
      ['CPU of a node after that, of one core', `${idlePercent.toFixed(1)} %`],
      ['a new service → all see it', written],
      ['a kill → all see it', one],
      ['a tenth are killed → all see all of them', tenth],
      ['false downs', count('service_down')],
      ['suspicions of living nodes', count('suspected')],
    ],
  )
}
