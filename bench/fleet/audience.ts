import { setTimeout } from 'node:timers/promises'
import { bundled } from '../../test/support/bundled.ts'
import { Fleet } from '../../test/processes/fleet.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { measure } from '../peers/measure.ts'
import type { AudienceCommands } from './audience-server.ts'
import { Visitor } from './visitors.ts'

/** On a slow machine, more dials would overflow the backlog of the server. */
const MAX_WAITING = 3_000

const open = async (): Promise<Fleet<AudienceCommands>> =>
  new Fleet(await bundled(new URL('./audience-server.ts', import.meta.url)), ['--expose-gc'])

/** The memory of pages that follow their friends: the growth of the heap after garbage collection, for subscriptions without sockets. */
export async function friends(): Promise<string> {
  const bytes = await measure({ name: 'friends lists', open }, (fleet) =>
    fleet.spawn().ask('follow', 10_000, 500, 100_000),
  )
  const rows = [['of 100,000 users', `${(bytes / 1_000).toFixed(1)} kB`]]
  return markdownTable(['10,000 pages follow 500 keys each', 'heap for each page'], rows)
}

/** The CPU of a fresh server whose room fills, until each of its real sockets has the full count. */
export async function count(): Promise<string> {
  const rows: string[][] = []
  let smallMs: number | undefined
  for (const size of [1_000, 10_000]) {
    const name = `${size.toLocaleString('en')} sockets`
    const { cpuMs, sends } = await measure({ name, open }, (fleet) => fill(fleet, size))
    smallMs ??= cpuMs
    rows.push([name, (sends / size).toFixed(1), formatTime(cpuMs), (cpuMs / smallMs).toFixed(1)])
  }
  return markdownTable(['1,000 sockets a second', 'sends for each', 'CPU of the server', 'ratio'], rows)
}

async function fill(fleet: Fleet<AudienceCommands>, size: number): ReturnType<AudienceCommands['filled']> {
  const server = fleet.spawn()
  const port = await server.ask('open', size)
  const start = performance.now()
  const visitors: Visitor[] = []
  while (visitors.length < size) {
    const isBacklogFull = visitors.length >= MAX_WAITING && visitors.at(-MAX_WAITING)?.waitMs === undefined
    if (isBacklogFull || visitors.length > performance.now() - start) await setTimeout(1)
    else visitors.push(new Visitor(port, `user${visitors.length}`))
  }
  const costs = await server.ask('filled')
  for (const visitor of visitors) visitor.leave()
  return costs
}
