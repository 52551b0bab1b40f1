import { spawnSync } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { setTimeout } from 'node:timers/promises'
import { until, type Fleet, type Child } from '../../test/processes/fleet.ts'
import { expectEqual } from '../services.ts'
import { cpuSecondsOf } from './cpu.ts'
import type { PlainLibp2pCommands } from './plain-libp2p.ts'
import { FULL_MESH_NODES as NODES, newFleet, STEP_TIMEOUT_MS } from './nodes.ts'
import type { Row } from './report.ts'
import type { WorkerCommands } from './worker.ts'

/** Idle nodes send beats less often. The slowest rate is reached after 1 + 2 + 4 + 8 periods of 1.5 s. */
export const SETTLE_MS = 30_000
const MEASURED_MS = 60_000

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
  const fleet = await newFleet<WorkerCommands>('worker')
  const baselineFleet = await newFleet<PlainLibp2pCommands>('plain-libp2p')
  const [workers, baselines, silent] = await Promise.all([
    startWorkers(fleet),
    startBaselines(baselineFleet, true),
    startBaselines(baselineFleet, false),
  ])
  await setTimeout(SETTLE_MS)
  const countFrames = async (): Promise<number> => {
    const counts = await Promise.all(workers.map((child) => child.ask('framesInSyncs')))
    return counts.reduce((sum, each) => sum + each, 0)
  }
  const framesBefore = await countFrames()
  const [usage, baseline, least] = await Promise.all([
    measureIdle(workers),
    measureIdle(baselines),
    measureIdle(silent),
  ])
  const frames = (await countFrames()) - framesBefore
  await Promise.all([fleet.end(), baselineFleet.end()])

  expectEqual('frames in syncs while idle', frames, 0)
  return IDLE_FIGURES.map(({ what, of, unit, digits }) => {
    const [value, reference] = [of(usage), of(baseline)]
    return {
      what: `idle node of ${NODES}: ${what}`,
      figure: `${value.toFixed(digits)} ${unit}, libp2p ${reference.toFixed(digits)} (${(value / reference).toFixed(2)} ×), silent ${of(least).toFixed(digits)}`,
    }
  })
}

export const IDLE_FIGURES: readonly {
  readonly what: string
  readonly of: (usage: Usage) => number
  readonly unit: string
  readonly digits: number
}[] = [
  { what: 'CPU', of: ({ cpuMs }) => (100 * cpuMs) / MEASURED_MS, unit: '%', digits: 2 },
  { what: 'memory (RSS)', of: ({ rssBytes }) => rssBytes / 1e6, unit: 'MB', digits: 1 },
  {
    what: 'bytes read',
    of: ({ readBytes }) => (1_000 * readBytes) / MEASURED_MS,
    unit: 'B/s',
    digits: 0,
  },
  {
    what: 'bytes written',
    of: ({ writtenBytes }) => (1_000 * writtenBytes) / MEASURED_MS,
    unit: 'B/s',
    digits: 0,
  },
  {
    what: 'TCP segments sent',
    of: ({ segments }) => (1_000 * segments) / MEASURED_MS,
    unit: '/s',
    digits: 1,
  },
]

/** Starts nodes that join the first one. Resolves when all are connected to each other. */
async function startWorkers(fleet: Fleet<WorkerCommands>): Promise<Child<WorkerCommands>[]> {
  const children = Array.from({ length: NODES }, () => fleet.spawn())
  let seeds: readonly string[] | undefined
  for (const child of children) {
    const addresses = await child.ask('open', seeds ?? [])
    seeds ??= addresses
  }
  for (const child of children) {
    await until(async () => (await child.ask('neighbours')) === NODES - 1, {
      what: 'the nodes are connected',
      deadlineMs: STEP_TIMEOUT_MS,
    })
  }
  return children
}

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
export async function measureIdle(children: readonly MeasuredChild[]): Promise<Usage> {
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
