import { expect } from 'vitest'
import { spawnCommand } from '../console/processes.ts'
import type { Run } from '../console/processes.ts'
import { waitFor } from '../support/wait-for.ts'

/** The first line of output of a standalone node. */
export interface Ready {
  readonly node: string
  readonly name: string
  readonly addresses: readonly string[]
  readonly url: string
  readonly console?: string
}

export const TOKEN = 'a-token-of-the-tests'

/** Starts a standalone node in a process and waits until it is ready. Its token is `TOKEN`. */
export async function startSidecar(
  args: readonly string[] = [],
  env: NodeJS.ProcessEnv = {},
): Promise<Run & { readonly ready: Ready }> {
  const run = spawnCommand(['agent', '--json', '--http-port', '0', '--profile', 'local', ...args], {
    ROLLCALL_TOKEN: TOKEN,
    ...env,
  })
  await waitFor(() => expect(run.out()).toContain('\n'))
  return { ...run, ready: JSON.parse(run.out()) as Ready }
}
