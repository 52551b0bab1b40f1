import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface, type Interface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { bundled } from '../../support/bundled.ts'
import type { NodeId } from '../../../src/core/frame.ts'
import type { Libp2pTransportOptions } from '../../../src/transports/libp2p/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'

export interface ChildNode {
  readonly id: NodeId
  readonly addresses: readonly string[]
  readonly process: ChildProcess
  /** What the process prints after its first line. */
  readonly lines: Interface
  /** Kills the process, also when it is stopped. */
  end(): Promise<void>
}

/** Starts a default node in another process. */
export async function spawnNode(options: Libp2pTransportOptions = {}): Promise<ChildNode> {
  const script = fileURLToPath(await bundled(new URL('./child.ts', import.meta.url)))
  const child = spawn(process.execPath, [script, JSON.stringify({ cluster: CLUSTER, ...options })], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const lines = createInterface(child.stdout)
  const [line] = (await once(lines, 'line')) as [string]
  const { id, addresses } = JSON.parse(line) as { id: NodeId; addresses: string[] }
  return {
    id,
    addresses,
    process: child,
    lines,
    async end() {
      if (child.exitCode !== null || child.signalCode !== null) return
      const exited = once(child, 'exit')
      child.kill('SIGKILL')
      await exited
    },
  }
}
