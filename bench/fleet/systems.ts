import { spawn, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { bundled, projectWithPackage } from '../../test/support/bundled.ts'
import { freePort } from '../../test/support/free-port.ts'
import { Fleet } from '../../test/processes/fleet.ts'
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

const version = / v=(\S+)/.exec(spawnSync('redis-server', ['--version'], { encoding: 'utf8' }).stdout)?.[1]

/** One server of Redis, which saves nothing and does not encrypt. */
export const redis: System = {
  name: `Redis ${version ?? ''}`.trim(),
  missing:
    version === undefined
      ? 'there is no command redis-server. On Debian: apt-get install redis-server'
      : undefined,
  async open() {
    const fleet = new Fleet<RedisCommands>(await bundled(new URL('./redis-server.ts', import.meta.url)))
    const port = await freePort()
    const database = spawn('redis-server', ['--bind', '127.0.0.1', '--port', String(port), '--save', ''], {
      stdio: 'ignore',
    })
    const ended = once(database, 'exit')
    const kill = (): void => void database.kill('SIGKILL')
    process.once('exit', kill)
    return {
      databasePid: database.pid,
      async start() {
        const child = fleet.spawn()
        await child.ask('open', port)
        return child
      },
      async end() {
        await fleet.end()
        process.off('exit', kill)
        kill()
        await ended
      },
    }
  },
}

export const phoenix: System = {
  ...PHOENIX,
  open: () => elixirCluster(new URL('./phoenix-server.exs', import.meta.url), NO_SPINNING),
}

/** Returns the systems that can run here, and says why the others cannot. */
export function installed(systems: readonly System[]): System[] {
  for (const { name, missing } of systems)
    if (missing !== undefined) console.log(`skipping: ${name}: ${missing}`)
  return systems.filter(({ missing }) => missing === undefined)
}
