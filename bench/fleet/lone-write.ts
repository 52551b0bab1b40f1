import { lacksHistory, releasedProject } from '../../test/released/project.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { measure } from '../peers/measure.ts'
import { askAll, startServers, type Cluster } from './commands.ts'
import { installed, rollcall } from './systems.ts'

/** The last release in which `flush: 'eager'` has a fixed pace. */
const RELEASE = '06e5e51'
const SERVERS = 4
const USERS_EACH = 200
/** The writes are further apart than `flushIntervalMs`. */
const PER_SECOND = 20
const WARM_UP_SECONDS = 2
const SECONDS = 8

/** Only one server writes. Compares the time until the others know a join with that of the release. */
export async function loneWrite(): Promise<string> {
  const release = {
    ...rollcall('eager', () => releasedProject(RELEASE)),
    name: '0.1.0',
    missing: lacksHistory(RELEASE) ? 'this clone lacks it. Run git fetch --unshallow' : undefined,
  }
  const rows: string[][] = []
  let releaseMs: number | undefined
  for (const system of installed([release, { ...rollcall('eager'), name: 'this version' }])) {
    const [medianMs, slowMs] = await measure(system, measureDelays)
    if (system === release) releaseMs = medianMs
    const ratio = releaseMs === undefined ? '–' : (medianMs / releaseMs).toFixed(2)
    rows.push([system.name, formatTime(medianMs), ratio, formatTime(slowMs)])
  }
  return markdownTable(["a lone write, `'eager'`", 'median', 'ratio', '99th percentile'], rows)
}

async function measureDelays(cluster: Cluster): Promise<[medianMs: number, slowMs: number]> {
  const [writer, ...readers] = await startServers(cluster, SERVERS, USERS_EACH)
  for (const seconds of [WARM_UP_SECONDS, SECONDS]) {
    await askAll(readers, 'forgetDelays')
    await writer?.ask('churn', PER_SECOND, seconds)
    await askAll(readers, 'until', SERVERS * USERS_EACH, 1)
  }
  const atSlowest = async (percent: number): Promise<number> =>
    Math.max(...(await askAll(readers, 'delayMs', percent)))
  return [await atSlowest(50), await atSlowest(99)]
}
