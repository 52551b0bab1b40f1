import { execFileSync } from 'node:child_process'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { bundled } from '../../test/support/bundled.ts'
import { freePort } from '../../test/support/free-port.ts'
import type { CreateRegistryOptions } from '../../src/index.ts'
import { monotonicNow, type Commands } from '../../test/processes/child-protocol.ts'
import { Fleet } from '../../test/processes/fleet.ts'
import type { BuiltCommands } from './built-node.ts'
import type { MoleculerCommands } from './moleculer-node.ts'

/** Longer than every step takes. The slowest step is to start many processes. */
export const STEP_TIMEOUT_MS = 60_000

/** A larger cluster keeps only some connections for each node: the default of `fullMeshNodes`. */
export const FULL_MESH_NODES = 8

/**
 * Creates a fleet that runs a script of this folder. Bundles it first, so that no TypeScript loader affects the
 * figures.
 */
export async function newFleet<C extends Commands>(script: string): Promise<Fleet<C>> {
  return new Fleet<C>(await bundled(new URL(`./${script}.ts`, import.meta.url)), ['--expose-gc'])
}

/** Builds the package as it is published, and returns its main file. */
export function buildEntry(root = '.'): string {
  execFileSync(process.execPath, ['scripts/build.mjs'], { cwd: root, stdio: 'inherit' })
  return pathToFileURL(resolve(root, 'dist/index.js')).href
}

/** Starts processes together, each with one service and the address of the first. `startedAt` is in monotonic ms. */
export async function startBuilt(entry: string, nodes: number, options: CreateRegistryOptions = {}) {
  const fleet = await newFleet<BuiltCommands>('built-node')
  const seed = `127.0.0.1:${await freePort()}`
  const startedAt = monotonicNow()
  const children = Array.from({ length: nodes }, () => fleet.spawn())
  await Promise.all(
    children.map((child, at) =>
      child.ask('open', entry, { ...options, ...(at === 0 ? { listen: seed } : { join: seed }) }, nodes),
    ),
  )
  return { fleet, children, startedAt, seed }
}

/** The same with Moleculer. */
export async function startMoleculer(nodes: number) {
  const fleet = await newFleet<MoleculerCommands>('moleculer-node')
  const port = await freePort()
  const startedAt = monotonicNow()
  const children = Array.from({ length: nodes }, () => fleet.spawn())
  await Promise.all(children.map((child, at) => child.ask('open', port, at === 0, nodes)))
  return { fleet, children, startedAt }
}
