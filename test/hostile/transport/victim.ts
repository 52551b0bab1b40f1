import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { Libp2pTransportOptions } from '../../../src/transports/libp2p/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { bundled } from '../../support/bundled.ts'

export interface VictimState {
  readonly id: string
  readonly addresses: readonly string[]
  readonly neighbours: number
  /** Heap and buffers after a full garbage collection. */
  readonly memoryMb: number
  readonly cpuMs: number
  readonly problems: readonly string[]
}

export interface Victim {
  readonly addresses: readonly string[]
  /** Rejects when the process has ended. */
  state(): Promise<VictimState>
  end(): void
}

/** Starts a default node in its own process, with a heap of 500 MB. */
export async function startVictim(options: Libp2pTransportOptions = {}): Promise<Victim> {
  const script = fileURLToPath(await bundled(new URL('./victim-process.ts', import.meta.url)))
  const child = fork(script, [JSON.stringify({ cluster: CLUSTER, ...options })], {
    execArgv: ['--max-old-space-size=500'],
  })
  const exited = once(child, 'exit').then(([code, signal]) => {
    throw new Error(`the victim ended: ${String(signal ?? code)}`)
  })
  exited.catch(() => undefined)
  const next = async (): Promise<VictimState> => {
    const [state] = (await Promise.race([once(child, 'message'), exited])) as [VictimState]
    return state
  }
  const { addresses } = await next()
  return {
    addresses,
    state: () => {
      const state = next()
      child.send('state', () => undefined)
      return state
    },
    end: () => void child.kill('SIGKILL'),
  }
}
