import { bundled } from '../../test/support/bundled.ts'
import { Fleet, until, type Child } from '../../test/processes/fleet.ts'
import type { Setup } from '../../test/processes/node.ts'
import type { Commands } from '../../test/processes/child-protocol.ts'
import type { WorkerCommands } from './worker.ts'

export interface Worker {
  readonly name: string
  readonly id: string
  readonly address: string
  readonly child: Child<WorkerCommands>
}

/** Longer than every step takes. The slowest steps are to start many processes and to fill a large replica. */
export const STEP_TIMEOUT_MS = 60_000

export type Recording = Parameters<WorkerCommands['open']>[1]

/**
 * Creates a fleet that runs a script of this folder. Bundles it first, so that no TypeScript loader affects the
 * figures.
 */
export async function newFleet<C extends Commands = WorkerCommands>(script = 'worker'): Promise<Fleet<C>> {
  return new Fleet<C>(await bundled(new URL(`./${script}.ts`, import.meta.url)), ['--expose-gc'])
}

export async function startWorker(
  fleet: Fleet<WorkerCommands>,
  name: string,
  setup: Partial<Setup>,
  recording: Recording,
): Promise<Worker> {
  const child = fleet.spawn()
  return { name, child, ...(await child.ask('open', { line: 2, name, ...setup }, recording)) }
}

/** Starts nodes that join the first one. Resolves when all are connected, see `untilConnected`. */
export async function startCluster(
  fleet: Fleet<WorkerCommands>,
  size: number,
  tracker: Setup['tracker'],
  recording: Recording,
): Promise<Worker[]> {
  const setup = tracker === undefined ? {} : { tracker }
  fleet.prepare(size)
  const seed = await startWorker(fleet, 'n0', setup, recording)
  const workers = [seed]
  for (let index = 1; index < size; index++) {
    workers.push(await startWorker(fleet, `n${index}`, { ...setup, join: [seed.address] }, recording))
  }
  await untilConnected(workers)
  return workers
}

/** A larger cluster keeps only some connections for each node: the defaults of `fullMeshNodes` and `largeDegree`. */
const FULL_MESH_NODES = 8
export const LARGE_DEGREE = 4

/** Waits until all nodes know each other and have their connections. */
export async function untilConnected(workers: readonly Worker[]): Promise<void> {
  const others = workers.length - 1
  const neighbours = workers.length <= FULL_MESH_NODES ? others : LARGE_DEGREE
  for (const { child, name } of workers) {
    const isConnected = async (): Promise<boolean> =>
      (await child.ask('othersUp')) === others && (await child.ask('neighbours')) >= neighbours
    await until(isConnected, { what: `${name} is connected`, deadlineMs: STEP_TIMEOUT_MS })
  }
}
