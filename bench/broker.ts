import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { until } from '../test/processes/fleet.ts'
import { madeOnce } from '../test/support/bundled.ts'
import { freePort } from '../test/support/free-port.ts'

interface RunningBroker {
  readonly port: number
  readonly pid: number
  end(): Promise<void>
}

/** A server of another system, on loopback. It saves nothing. */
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

function brokerOf(
  name: string,
  command: string,
  flagsFor: (port: string) => Promise<string[]> | string[],
): Broker {
  const version = /v=?([\d.]+)/.exec(spawnSync(command, ['--version'], { encoding: 'utf8' }).stdout)?.[1]
  return {
    name: `${name} ${version ?? ''}`.trim(),
    missing:
      version === undefined
        ? `there is no command ${command}. On Debian: apt-get install ${command}`
        : undefined,
    async start() {
      const port = await freePort()
      const child = spawn(command, await flagsFor(String(port)), { stdio: 'ignore' })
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

/** The folder with `key.pem` and `cert.pem`, a self-signed certificate for loopback. */
export const certificateFolder = (): Promise<string> =>
  madeOnce('certificate', (cwd) => {
    const request = 'req -x509 -newkey ed25519 -nodes -keyout key.pem -out cert.pem -subj /CN=bench'
    execFileSync('openssl', [...request.split(' '), '-addext', 'subjectAltName=IP:127.0.0.1'], {
      cwd,
      stdio: 'ignore',
    })
    return Promise.resolve()
  })

const REDIS_FLAGS = ['--bind', '127.0.0.1', '--save', '']

export const REDIS = brokerOf('Redis', 'redis-server', (port) => [...REDIS_FLAGS, '--port', port])
export const NATS = brokerOf('NATS', 'nats-server', (port) => ['--addr', '127.0.0.1', '--port', port])

/** It has the cipher of rollcall's sockets. */
export const REDIS_WITH_TLS: Broker = {
  ...brokerOf('Redis', 'redis-server', async (port) => {
    const folder = await certificateFolder()
    const files = ['--tls-cert-file', join(folder, 'cert.pem'), '--tls-key-file', join(folder, 'key.pem')]
    const settings = ['--tls-auth-clients', 'no', '--tls-ciphersuites', 'TLS_AES_128_GCM_SHA256']
    return [...REDIS_FLAGS, '--port', '0', '--tls-port', port, ...files, ...settings]
  }),
  name: 'Redis, TLS',
}
