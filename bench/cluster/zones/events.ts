import { availableParallelism } from 'node:os'
import { markdownTable } from '../../markdown.ts'
import { Members, SEEDS } from './members.ts'
import { openZones } from './network.ts'
import { rollcall, serf, type System } from './systems.ts'

const SETTLE_S = 60
/** The costs of an event include this time after it. */
const AFTER_S = 40

/** The cells of one system, by their row. */
type Column = Record<string, string>

const seconds = (value: number): string => `${value.toFixed(1)} s`
const whole = (value: number): string => Math.round(value).toLocaleString('en')

/** Replaces all but the seeds, a quarter at a time. The old members stop when the new ones are ready. */
async function rollout(members: Members): Promise<Column> {
  const [since, quarter] = [members.now, Math.ceil(members.running.size / 4)]
  const old = [...members.running.values()].slice(SEEDS)
  for (let first = 0; first < old.length; first += quarter) {
    const replaced = old.slice(first, first + quarter)
    const started = replaced.map(() => members.start())
    await members.until('a quarter is ready', () => started.every(({ isReady }) => isReady))
    for (const member of replaced) members.stop(member)
  }
  await members.untilListsAreRight()
  return { 'start → all lists are right': seconds(members.now - since) }
}

async function split(members: Members): Promise<Column> {
  members.cut(true)
  const down = await members.untilListsAreRight()
  members.cut(false)
  const back = await members.untilListsAreRight()
  return { 'cut → the other side is down': seconds(down), 'healed → it is back': seconds(back) }
}

async function play(system: System, size: number): Promise<Column> {
  const members = new Members(system)
  while (members.running.size < size) members.start()
  await members.untilListsAreRight()
  await members.wait(SETTLE_S)
  const column: Column = {}
  for (const [name, event] of Object.entries({ split, rollout })) {
    const before = await members.totals()
    const times = await event(members)
    await members.wait(AFTER_S)
    const after = await members.totals()
    const cells = {
      ...times,
      'false downs': whole(after.falseDowns - before.falseDowns),
      'CPU of all': seconds(after.cpuS - before.cpuS),
    }
    const traffic = {
      'gossip that each receives': system.countsMessages
        ? whole((after.messages - before.messages) / size)
        : '–',
      'TCP dials of all': whole(after.dials - before.dials),
    }
    console.log(system.title, name, { ...cells, ...traffic })
    for (const [row, cell] of Object.entries(cells)) column[`${name}: ${row}`] = cell
  }
  await members.end()
  return column
}

/** Plays a network split and a rollout with real processes of Serf, and then of rollcall. */
export async function splitAndRollout(size: number, slower: number): Promise<string> {
  const [own, other] = [await rollcall(slower), serf()]
  openZones()
  const [theirs, ours] = [await play(other, size), await play(own, size)]
  const share = (system: System): string =>
    `${whole((100 * availableParallelism() * system.slower) / size)} %`
  return markdownTable(
    [`${size} processes`, own.title, other.title],
    [
      ['share of a core for each', share(own), share(other)],
      ...Object.entries(ours).map(([row, cell]) => [row, cell, theirs[row] ?? '–']),
    ],
  )
}
