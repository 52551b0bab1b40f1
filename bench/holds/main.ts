import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { Fleet, type Child } from '../../test/processes/fleet.ts'
import { projectWithPackage } from '../../test/support/bundled.ts'
import { REDIS } from '../broker.ts'
import { installed } from '../fleet/systems.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { publish } from '../record/publish.ts'
import { inTurns, medianOf } from '../runs.ts'
import type { HoldCommands } from './worker.ts'

// Holds in a cluster of three processes with a secret. The first one takes keys, and hands them over to the others.

type Node = Child<HoldCommands>

/** All turns together stay below `maxWritesPerSecond`. */
const CYCLES = 10_000
const TURNS = 7
const HANDOVERS = 15
const AT_ONCE = 100
/** A holder saves its work for so long. Meanwhile the others hear of the drain. */
const SAVE_MS = 50

const project = await projectWithPackage()
const fleet = new Fleet<HoldCommands>(new URL('./worker.ts', import.meta.url))
const [first, client, heirs] = [fleet.spawn(), fleet.spawn(), [fleet.spawn(), fleet.spawn()]]
const nodes = [first, ...heirs]
let marks = 0

/** Returns when the last of the other nodes had all writes of this one. */
async function spread(from: Node): Promise<number> {
  const mark = String(marks++)
  const arrivals = nodes.filter((node) => node !== from).map((node) => node.ask('whenMarked', mark))
  await from.ask('mark', mark)
  return Math.max(...(await Promise.all(arrivals)))
}

async function settle(): Promise<void> {
  for (const node of nodes) await spread(node)
}

/** The cells of a row: the time to take and release one key. */
async function freeKeys(atOnce: number, port: number | undefined): Promise<string[]> {
  const ofRollcall = async (): Promise<number> => {
    const startedAt = await first.ask('cycle', atOnce)
    return (await spread(first)) - startedAt
  }
  const ofRedis = port === undefined ? [] : [() => client.ask('lockInRedis', port, CYCLES, atOnce)]
  const runs = await inTurns([ofRollcall, ...ofRedis], (run) => run(), TURNS)
  const [own = NaN, other] = runs.map((times) => medianOf(times, (ms) => ms / CYCLES))
  return [formatTime(own), other === undefined ? '–' : `${formatTime(other)}, ${(other / own).toFixed(1)} ×`]
}

/** A new instance on the first node takes keys, and drains while the others wait for them. The clock starts at `from`. */
async function handOver(count: number, from: 'drain' | 'release') {
  // A third of the keys belong to each node.
  await Promise.all(heirs.map((heir) => heir.ask('noteKeys', 4 * count + 100)))
  await first.ask('register')
  await settle()
  const tried = await first.ask('chooseKeys', count)
  const takenFrom = await first.ask('take', AT_ONCE, from === 'drain')
  const takeMs = (await spread(first)) - takenFrom
  const queued = await Promise.all(heirs.map((heir) => heir.ask('queue', tried)))
  if (queued.reduce((sum, each) => sum + each) !== count)
    throw new Error(`${queued.join(' + ')} wait for ${count} keys`)
  await setTimeout(SAVE_MS)
  let startedAt = await first.ask('drain')
  if (from === 'release') startedAt = await setTimeout(SAVE_MS).then(() => first.ask('release'))
  const handOverMs =
    Math.max(...(await Promise.all(heirs.map((heir) => heir.ask('whenGranted'))))) - startedAt
  if (handOverMs < 0) throw new Error('a key was granted before its release')
  await Promise.all(nodes.map((node) => node.ask('release')))
  await first.ask('unregister')
  await settle()
  return { count, takeMs, handOverMs }
}

const redis = await installed([REDIS])[0]?.start()
try {
  const secret = randomBytes(32).toString('hex')
  const join = await first.ask('open', project, { secret })
  await Promise.all(heirs.map((heir) => heir.ask('open', project, { secret, join })))
  for (const node of nodes) await node.ask('register')
  await settle()
  await first.ask('chooseKeys', CYCLES)
  const [owns = []] = await inTurns([first], (node) => node.ask('owns'), TURNS)
  const rows = [
    ['`owns`', formatTime(medianOf(owns, (ms) => ms)), '–'],
    ['take and release a free key', ...(await freeKeys(1, redis?.port))],
    [`… ${AT_ONCE} at once, each`, ...(await freeKeys(AT_ONCE, redis?.port))],
  ]
  await first.ask('unregister')
  await settle()

  for (const from of ['release', 'drain'] as const) {
    const [runs = []] = await inTurns([1], (count) => handOver(count, from), HANDOVERS)
    const times = runs.map(({ handOverMs }) => handOverMs)
    rows.push([
      `${from} → next holder`,
      `${formatTime(medianOf(times, (ms) => ms))} (${formatTime(Math.max(...times))})`,
      '–',
    ])
  }
  for (const runs of await inTurns([10_000, 100_000], (count) => handOver(count, 'drain'))) {
    const each = (field: 'takeMs' | 'handOverMs'): string =>
      formatTime(medianOf(runs, (run) => run[field] / run.count))
    rows.push([
      `each of ${runs[0]?.count.toLocaleString('en') ?? ''}: take, hand over`,
      `${each('takeMs')}, ${each('handOverMs')}`,
      '–',
    ])
  }
  publish('holds', markdownTable(['median (maximum)', 'rollcall', REDIS.name], rows))
} finally {
  await Promise.all([fleet.end(), redis?.end()])
}
