import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { bundled } from '../../test/support/bundled.ts'
import { freePort } from '../../test/support/free-port.ts'
import type { Commands } from '../../test/processes/child-protocol.ts'
import { Fleet } from '../../test/processes/fleet.ts'
import type { BuiltCommands } from './built-node.ts'

/** Longer than every step takes. The slowest step is to start many processes. */
export const STEP_TIMEOUT_MS = 60_000

/** A larger cluster keeps only some connections for each node: the defaults of `fullMeshNodes` and `largeDegree`. */
export const FULL_MESH_NODES = 8
export const LARGE_DEGREE = 4

/**
 * Creates a fleet that runs a script of this folder. Bundles it first, so that no TypeScript loader affects the
 * figures.
 */
export async function newFleet<C extends Commands>(script: string): Promise<Fleet<C>> {
  return new Fleet<C>(await bundled(new URL(`./${script}.ts`, import.meta.url)), ['--expose-gc'])
}

/**
 * Starts processes together, each with one service and the address of the first.
 *
 * @param project - a folder in which the package is installed
 */
export async function startBuilt(project: string, nodes: number) {
  const entry = pathToFileURL(join(project, 'node_modules/rollcall/dist/index.js')).href
  const fleet = await newFleet<BuiltCommands>('built-node')
  const seed = `127.0.0.1:${await freePort()}`
  const children = Array.from({ length: nodes }, () => fleet.spawn())
  const upAts = await Promise.all(
    children.map((child, at) =>
      child.ask('open', entry, at === 0 ? { listen: seed } : { join: seed }, nodes),
    ),
  )
  return { fleet, children, upAts }
}
