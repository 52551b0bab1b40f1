import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../test/support/free-port.ts'
import { nodeCluster } from './node-cluster.ts'
import type { System } from './system.ts'

const version = /etcd Version: (\S+)/.exec(spawnSync('etcd', ['--version'], { encoding: 'utf8' }).stdout)?.[1]

/**
 * One etcd server with default options, and a client in each process. A production cluster has three or five servers,
 * so its writes take longer.
 */
export const etcd: System = {
  name: `etcd ${version ?? ''}`.trim(),
  missing:
    version === undefined ? 'there is no command etcd. On Debian: apt-get install etcd-server' : undefined,
  async open() {
    const folder = mkdtempSync(join(tmpdir(), 'rollcall-etcd-'))
    const [clients, peers] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`]
    const options = {
      'data-dir': folder,
      'listen-client-urls': clients,
      'advertise-client-urls': clients,
      'listen-peer-urls': peers,
      'initial-advertise-peer-urls': peers,
      'initial-cluster': `default=${peers}`,
    }
    const server = spawn(
      'etcd',
      Object.entries(options).map(([name, value]) => `--${name}=${value}`),
      { stdio: 'ignore' },
    )
    const ended = once(server, 'exit')
    const clean = (): void => {
      server.kill('SIGKILL')
      rmSync(folder, { recursive: true, force: true })
    }
    process.once('exit', clean)
    const cluster = await nodeCluster(new URL('./etcd-member.ts', import.meta.url), clients)
    return {
      start: () => cluster.start(),
      async end() {
        await cluster.end()
        server.kill('SIGKILL')
        await ended
      },
    }
  },
}
