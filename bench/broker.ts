import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { until } from '../test/processes/fleet.ts'
import { freePort } from '../test/support/free-port.ts'

interface RunningBroker {
  readonly port: number
  readonly pid: number
  end(): Promise<void>
}

/** A server of another system, on loopback. It saves nothing and does not encrypt. */
export interface Broker {
  /** With its version. */
  readonly name: string
  /** Why it cannot run here. */
  readonly missing: string | undefined
  start(): Promise<RunningBroker>
}

async function accepts(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}

function brokerOf(name: string, command: string, flags: readonly string[]): Broker {
  const version = /v=?([\d.]+)/.exec(spawnSync(command, ['--version'], { encoding: 'utf8' }).stdout)?.[1]
  return {
    name: `${name} ${version ?? ''}`.trim(),
    missing:
      version === undefined
        ? `there is no command ${command}. On Debian: apt-get install ${command}`
        : undefined,
    async start() {
      const port = await freePort()
      const child = spawn(command, [...flags, '--port', String(port)], { stdio: 'ignore' })
      const ended = once(child, 'exit')
      const kill = (): void => void child.kill('SIGKILL')
      process.once('exit', kill)
      await until(() => accepts(port), { what: `${command} listens` })
      return {
        port,
        pid: child.pid ?? 0,
        async end() {
          process.off('exit', kill)
          kill()
          await ended
        },
      }
    },
  }
}

export const REDIS = brokerOf('Redis', 'redis-server', ['--bind', '127.0.0.1', '--save', ''])
export const NATS = brokerOf('NATS', 'nats-server', ['--addr', '127.0.0.1'])
