import { spawnSync } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { setTimeout } from 'node:timers/promises'
import { until, type Fleet, type Child } from '../../test/processes/fleet.ts'
import { expectEqual } from '../services.ts'
import { cpuSecondsOf } from './cpu.ts'
import type { PlainLibp2pCommands } from './plain-libp2p.ts'
import { newFleet, startCluster } from './nodes.ts'
import type { Row } from './report.ts'

const NODES = 8
/** Idle nodes send beats less often. The slowest rate is reached after 1 + 2 + 4 + 8 periods of 1.5 s. */
const SETTLE_MS = 30_000
const MEASURED_MS = 60_000
/** A node of a large cluster reaches its slowest rate after 4 + 8 + 16 + 32 periods of 1.5 s. */
const SETTLE_MANY_MS = 90_000

interface Usage {
  readonly cpuMs: number
  readonly rssBytes: number
  readonly readBytes: number
  readonly writtenBytes: number
  readonly segments: number
}

type MeasuredChild = Pick<Child<{ collect: () => void }>, 'ask' | 'pid'>

/** Compares idle nodes with two clusters of plain libp2p that run beside them. One sends as many probes and beats, one nothing. */
export async function idle(): Promise<Row[]> {
  const fleet = await newFleet()
  const baselineFleet = await newFleet<PlainLibp2pCommands>('plain-libp2p')
  const [workers, baselines, silent] = await Promise.all([
    startCluster(fleet, NODES, undefined, 'none'),
    startBaselines(baselineFleet, true),
    startBaselines(baselineFleet, false),
  ])
  await setTimeout(SETTLE_MS)
  const chunksOf = async (): Promise<number> => {
    const counts = await Promise.all(workers.map(({ child }) => child.ask('chunks')))
    return counts.reduce((sum, each) => sum + each, 0)
  }
  const chunksBefore = await chunksOf()
  const [usage, baseline, least] = await Promise.all([
    measure(workers.map(({ child }) => child)),
    measure(baselines),
    measure(silent),
  ])
  const chunks = (await chunksOf()) - chunksBefore
  await Promise.all([fleet.end(), baselineFleet.end()])

  expectEqual('chunks in syncs while idle', chunks, 0)
  const rows = FIGURES.map(({ what, of, unit, digits, limit }) => {
    const [value, reference] = [of(usage), of(baseline)]
    return {
      what: `idle node of ${NODES}: ${what}`,
      figure: `${value.toFixed(digits)} ${unit}, libp2p ${reference.toFixed(digits)} (${(value / reference).toFixed(2)} ×), silent ${of(least).toFixed(digits)}`,
      budget: limit === undefined ? '≤ 1.1 ×' : `≤ ${limit} ${unit}`,
      isMet: value <= (limit ?? 1.1 * reference),
    }
  })
  return [...rows, { what: '… chunks in syncs', figure: `${chunks}`, budget: '0', isMet: chunks === 0 }]
}

/** Compares an idle node of a large cluster with one of a small cluster. */
export async function idleOfMany(nodes: number): Promise<Row[]> {
  const many = await usageInCluster(nodes, SETTLE_MANY_MS)
  const few = await usageInCluster(NODES, SETTLE_MS)
  return FIGURES.map(({ what, of, unit, digits }) => {
    const [value, reference] = [of(many), of(few)]
    return {
      what: `idle node of ${nodes}: ${what}`,
      figure: `${value.toFixed(digits)} ${unit}, in a cluster of ${NODES} ${reference.toFixed(digits)} (${(value / reference).toFixed(2)} ×)`,
      budget: '≤ 1.5 ×',
      isMet: value <= 1.5 * reference,
    }
  })
}

async function usageInCluster(nodes: number, settleMs: number): Promise<Usage> {
  const fleet = await newFleet()
  const workers = await startCluster(fleet, nodes, undefined, 'none')
  await setTimeout(settleMs)
  const usage = await measure(workers.map(({ child }) => child))
  await fleet.end()
  return usage
}

const FIGURES: readonly {
  readonly what: string
  readonly of: (usage: Usage) => number
  readonly unit: string
  readonly digits: number
  readonly limit?: number
}[] = [
  { what: 'CPU', of: ({ cpuMs }) => (100 * cpuMs) / MEASURED_MS, unit: '%', digits: 2, limit: 0.6 },
  { what: 'memory (RSS)', of: ({ rssBytes }) => rssBytes / 1e6, unit: 'MB', digits: 1 },
  {
    what: 'bytes read',
    of: ({ readBytes }) => (1_000 * readBytes) / MEASURED_MS,
    unit: 'B/s',
    digits: 0,
    limit: 300,
  },
  {
    what: 'bytes written',
    of: ({ writtenBytes }) => (1_000 * writtenBytes) / MEASURED_MS,
    unit: 'B/s',
    digits: 0,
    limit: 300,
  },
  {
    what: 'TCP segments sent',
    of: ({ segments }) => (1_000 * segments) / MEASURED_MS,
    unit: '/s',
    digits: 1,
    limit: 4,
  },
]

/** Starts plain libp2p nodes that are all connected to each other, as in the rollcall cluster. */
async function startBaselines(
  fleet: Fleet<PlainLibp2pCommands>,
  sends: boolean,
): Promise<Child<PlainLibp2pCommands>[]> {
  const children = Array.from({ length: NODES }, () => fleet.spawn())
  const addresses: string[] = []
  for (const child of children) {
    const { address } = await child.ask('open')
    for (const [index, other] of addresses.entries()) {
      await child.ask('dial', other)
      // The nodes that watch each other form a ring.
      const isWatched = [1, NODES - 1].includes(addresses.length - index)
      if (sends) await child.ask('probe', other, isWatched)
    }
    if (sends) await child.ask('beat')
    addresses.push(address)
  }
  for (const child of children) {
    await until(async () => (await child.ask('connections')) === NODES - 1, {
      what: 'the plain libp2p nodes are connected',
    })
  }
  return children
}

/** Returns the mean usage of these processes while they are idle. */
async function measure(children: readonly MeasuredChild[]): Promise<Usage> {
  const read = (sockets = listSockets()) => Promise.all(children.map(({ pid }) => usageOf(pid, sockets)))
  const before = await read()
  await setTimeout(MEASURED_MS)
  const after = await read()
  for (const child of children) await child.ask('collect')
  const rss = await Promise.all(children.map(({ pid }) => rssOf(pid)))
  const mean = (values: readonly number[]): number =>
    values.reduce((sum, each) => sum + each, 0) / values.length
  const meanIncrease = (of: (usage: Omit<Usage, 'rssBytes'>) => number): number =>
    mean(after.map((each, index) => of(each) - of(before[index] ?? each)))
  return {
    cpuMs: meanIncrease(({ cpuMs }) => cpuMs),
    readBytes: meanIncrease(({ readBytes }) => readBytes),
    writtenBytes: meanIncrease(({ writtenBytes }) => writtenBytes),
    segments: meanIncrease(({ segments }) => segments),
    rssBytes: mean(rss),
  }
}

/** Reads the counters from /proc, so that the measurement itself does not cost the process anything. */
async function usageOf(pid: number, sockets: readonly string[]): Promise<Omit<Usage, 'rssBytes'>> {
  const [cpuSeconds, io] = await Promise.all([cpuSecondsOf(pid), readFile(`/proc/${pid}/io`, 'utf8')])
  const counter = (name: string): number => Number(new RegExp(`^${name}: (\\d+)$`, 'm').exec(io)?.[1])
  return {
    cpuMs: 1_000 * cpuSeconds,
    readBytes: counter('rchar'),
    writtenBytes: counter('wchar'),
    segments: sockets
      .filter((line) => line.includes(`pid=${pid},`))
      .reduce((sum, line) => sum + Number(/ segs_out:(\d+)/.exec(line)?.[1] ?? 0), 0),
  }
}

/** One line for each TCP connection of this machine, with its process and its counters. */
function listSockets(): string[] {
  const { error, stdout } = spawnSync('ss', ['--tcp', '--numeric', '--info', '--processes', '--oneline'], {
    maxBuffer: Infinity,
  })
  if (error !== undefined)
    throw new Error('the command ss failed. On Debian: apt-get install iproute2', { cause: error })
  return stdout.toString().split('\n')
}

async function rssOf(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8')
  return 1_024 * Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1])
}
