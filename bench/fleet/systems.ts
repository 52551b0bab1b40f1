import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { bundled, projectWithPackage } from '../../test/support/bundled.ts'
import { Fleet } from '../../test/processes/fleet.ts'
import { REDIS } from '../broker.ts'
import { elixirCluster, NO_SPINNING, PHOENIX } from '../peers/elixir-cluster.ts'
import type { System } from './commands.ts'
import type { RedisCommands } from './redis-server.ts'
import type { RollcallCommands } from './rollcall-server.ts'

export const rollcall = (flush: 'period' | 'eager'): System => ({
  name: `\`'${flush}'\``,
  async open() {
    const entry = pathToFileURL(join(await projectWithPackage(), 'node_modules/rollcall/dist/index.js')).href
    const fleet = new Fleet<RollcallCommands>(await bundled(new URL('./rollcall-server.ts', import.meta.url)))
    const secret = randomBytes(32).toString('hex')
    let seeds: readonly string[] | undefined
    return {
      async start() {
        const child = fleet.spawn()
        const addresses = await child.ask('open', entry, { flush, secret, join: seeds ?? [] })
        seeds ??= addresses
        return child
      },
      end: () => fleet.end(),
    }
  },
})

export const redis: System = {
  name: REDIS.name,
  missing: REDIS.missing,
  async open() {
    const fleet = new Fleet<RedisCommands>(await bundled(new URL('./redis-server.ts', import.meta.url)))
    const database = await REDIS.start()
    return {
      databasePid: database.pid,
      async start() {
        const child = fleet.spawn()
        await child.ask('open', database.port)
        return child
      },
      async end() {
        await fleet.end()
        await database.end()
      },
    }
  },
}

export const phoenix: System = {
  ...PHOENIX,
  open: () => elixirCluster(new URL('./phoenix-server.exs', import.meta.url), NO_SPINNING),
}

/** Returns the systems that can run here, and says why the others cannot. */
export function installed<Each extends Pick<System, 'name' | 'missing'>>(systems: readonly Each[]): Each[] {
  for (const { name, missing } of systems)
    if (missing !== undefined) console.log(`skipping: ${name}: ${missing}`)
  return systems.filter(({ missing }) => missing === undefined)
}
