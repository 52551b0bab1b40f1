import { fork } from 'node:child_process'
import { once } from 'node:events'
import { copyFile } from 'node:fs/promises'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import type { CreateRegistryOptions } from '../../src/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'

export interface NodeProcess {
  readonly id: string
  readonly addresses: readonly string[]
  /** Runs a command of `node.mjs`. */
  ask<Result = unknown>(command: string, argument?: unknown): Promise<Result>
  kill(): void
  signal(signal: NodeJS.Signals): void
}

/** Starts `node.mjs` on the package that is installed in `project`. It ends with the test. */
export async function startNode(project: string, options: CreateRegistryOptions): Promise<NodeProcess> {
  const script = join(project, `node-${randomUUID()}.mjs`)
  await copyFile(new URL('node.mjs', import.meta.url), script)
  const child = fork(script, [JSON.stringify({ cluster: CLUSTER, flush: 'eager', ...options })], {
    execArgv: [],
  })
  const kill = (): void => void child.kill('SIGKILL')
  onTestFinished(kill)
  const ended = new AbortController()
  child.once('exit', (code) => ended.abort(new Error(`the node ended with ${code}`)))
  const ask = async <Result>(command: string, argument?: unknown): Promise<Result> => {
    child.send({ command, argument })
    const [{ result }] = (await once(child, 'message', ended)) as [{ result: Result }]
    return result
  }
  await once(child, 'message', ended)
  return {
    ...(await ask<Pick<NodeProcess, 'id' | 'addresses'>>('self')),
    ask,
    kill,
    signal: (signal) => void child.kill(signal),
  }
}
