import { spawn, spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from '../../test/support/free-port.ts'
import { LineMember } from './line-member.ts'

const MODULES = 'ROLLCALL_PHOENIX_EBIN'
const HOST = '127.0.0.1'

const modules = process.env[MODULES] ?? ''
const application = join(modules, 'phoenix_pubsub.app')
const version = existsSync(application) ? /\{vsn,\s*"(.+?)"/.exec(readFileSync(application, 'utf8'))?.[1] : ''

function whyMissing(): string | undefined {
  if (spawnSync('elixir', ['--version']).error !== undefined) {
    return 'there is no command elixir. On Debian: apt-get install elixir'
  }
  return existsSync(join(modules, 'Elixir.Phoenix.Tracker.beam'))
    ? undefined
    : `set ${MODULES} to a folder with the compiled modules of phoenix_pubsub, such as _build/prod/lib/phoenix_pubsub/ebin of a Mix project`
}

/** Idle schedulers of Erlang spin for a while by default. That would count as CPU time of Phoenix. */
export const NO_SPINNING = '+sbwt none +sbwtdcpu none +sbwtdio none'

/** The name of the system, and why it cannot run here. */
export const PHOENIX = { name: `Phoenix.Tracker ${version ?? ''}`.trim(), missing: whyMissing() }

/**
 * Creates a cluster of Erlang nodes that run a script, and have the modules of Phoenix.Tracker. The first one is the seed
 * of the others.
 *
 * @param flags - more flags for the command `erl`
 */
export async function elixirCluster(
  script: URL,
  flags = '',
): Promise<{ start(): Promise<LineMember>; end(): Promise<void> }> {
  // Erlang nodes find each other's ports through this program. By default, it would listen on all interfaces and go on
  // after the measurement.
  const env = { ...process.env, ERL_EPMD_PORT: String(await freePort()) }
  const ports = spawn('epmd', ['-address', HOST], { stdio: 'ignore', env })
  const network = `-start_epmd false -kernel inet_dist_use_interface {${HOST.replaceAll('.', ',')}}`
  const shared = fileURLToPath(new URL('./line-member.exs', import.meta.url))
  const options = ['--cookie', 'rollcall', '--erl', `${network} ${flags}`, '-pa', modules, '-r', shared]
  const members: LineMember[] = []
  const end = async (): Promise<void> => {
    ports.kill('SIGKILL')
    await Promise.all(members.map((member) => member.kill()))
  }
  process.once('exit', () => void end())
  const nameOf = (index: number): string => `n${index}@${HOST}`
  return {
    async start() {
      const seeds = members.length === 0 ? [] : [nameOf(0)]
      const args = ['--name', nameOf(members.length), ...options, fileURLToPath(script), ...seeds]
      const member = new LineMember('elixir', args, env)
      members.push(member)
      await member.ready
      return member
    },
    end,
  }
}
