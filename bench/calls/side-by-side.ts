import { Fleet } from '../../test/processes/fleet.ts'
import { bundled, projectWithPackage } from '../../test/support/bundled.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { medianOf } from '../runs.ts'
import { startBackend } from './backend.ts'
import type { CallerCommands, Turn } from './caller.ts'
import type { ClientName, Target } from './clients.ts'

type Caller = ReturnType<Fleet<CallerCommands>['spawn']>

export interface Row {
  readonly name: string
  /** The calls of each client before its turns count. */
  readonly warmUps: number
  readonly turn: (caller: Caller) => Promise<Turn>
}

interface Comparison {
  /** The first one has the ratio 1. */
  readonly clients: readonly ClientName[]
  readonly options?: Pick<Target, 'connections'>
  readonly rows: readonly Row[]
  /** Of each client, in each row. */
  readonly turns: number
}

/** Each process optimises its code in its own way, so one for each client is not enough. */
const RUNS = 3

/**
 * The CPU of each caller for one call, ms. The speed of a machine drifts, so they take turns. They warm up in turns too, because
 * V8 drops the optimised code of a process that has been idle for about ten seconds.
 */
async function takeTurns(
  callers: readonly Caller[],
  { warmUps, turn }: Row,
  turns: number,
): Promise<number[]> {
  const made = callers.map((caller) => ({ caller, calls: 0 }))
  while (made.some(({ calls }) => calls < warmUps))
    for (const each of made) each.calls += (await turn(each.caller)).calls
  const sums = callers.map((caller) => ({ caller, calls: 0, cpuMs: 0 }))
  for (let round = 0; round < turns; round++) {
    for (const sum of sums) {
      const { calls, cpuMs } = await turn(sum.caller)
      sum.calls += calls
      sum.cpuMs += cpuMs
    }
  }
  return sums.map(({ calls, cpuMs }) => cpuMs / calls)
}

/** A table of the CPU that each client needs for one call to the same server, and of its ratio to the first client. */
export async function sideBySide(comparison: Comparison): Promise<string> {
  const { clients, options, turns } = comparison
  const project = await projectWithPackage()
  const fleet = new Fleet<CallerCommands>(await bundled(new URL('./caller.ts', import.meta.url)))
  const { cluster, address, end } = await startBackend()
  const rows = comparison.rows.map((row) => ({ ...row, runs: [] as number[][] }))
  try {
    for (let run = 0; run < RUNS; run++) {
      const callers = await Promise.all(
        clients.map(async (client) => {
          const caller = fleet.spawn()
          await caller.ask('open', client, { project, cluster, address, ...options })
          return caller
        }),
      )
      for (const row of rows) row.runs.push(await takeTurns(callers, row, turns))
      await Promise.all(callers.map((caller) => caller.kill()))
    }
  } finally {
    await Promise.all([fleet.end(), end()])
  }
  const cellsOf = (runs: readonly number[][]): string[] => {
    const medians = clients.map((_, at) => medianOf(runs, (run) => run[at] ?? NaN))
    return medians.map((ms) => `${formatTime(ms)} (${(ms / (medians[0] ?? NaN)).toFixed(2)})`)
  }
  return markdownTable(
    ['CPU for a call', ...clients],
    rows.map(({ name, runs }) => [name, ...cellsOf(runs)]),
  )
}
