import { setTimeout } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { createRegistry, type Registry } from '../../src/index.ts'
import { startSidecar, TOKEN } from '../cli/sidecar.ts'
import { start } from '../console/processes.ts'
import type { Run } from '../console/processes.ts'
import { isProgramMissing } from '../support/programs.ts'
import { waitFor } from '../support/wait-for.ts'

/** The script renews three times in this time. On a busy machine, each of its commands can take a second. */
const LEASE_MS = 6_000

interface Sidecar {
  /** A node of this process, in the cluster of the sidecar. */
  readonly registry: Registry
  /** For each service that went down: the pid of its script, and the reason. */
  readonly downs: readonly unknown[]
  /** Starts the shell script, and waits for its service. */
  readonly startScript: () => Promise<Run>
}

async function joinSidecar(): Promise<Sidecar> {
  const { ready } = await startSidecar(['--name', 'side'])
  // A sidecar that waits for a CPU must not look dead.
  const options = { profile: 'local', downPeriodMs: 30_000 } as const
  const registry = await createRegistry({ ...options, name: 'caller', join: ready.addresses })
  onTestFinished(() => registry.close())
  const downs: unknown[] = []
  registry.on('service_down', ({ instance, reason }) => downs.push({ ...instance.metadata, reason }))
  const env = { ROLLCALL_URL: ready.url, ROLLCALL_TOKEN: TOKEN, LEASE_MS: String(LEASE_MS) }
  const startScript = async (): Promise<Run> => {
    const script = start('examples/sidecar.sh', [], env)
    const service = { address: '127.0.0.1:3700', nodeName: 'side', metadata: { pid: script.child.pid } }
    await expect
      .poll(() => registry.lookupAll('Clock', '1.0.0'))
      .toContainEqual(expect.objectContaining(service))
    return script
  }
  return { registry, downs, startScript }
}

const noCurl = isProgramMissing('curl', 'the shell example is not tested')

test.skipIf(noCurl)(
  'a service in a shell script can be looked up, and expires after the script dies',
  async () => {
    const { registry, downs, startScript } = await joinSidecar()
    const older = await startScript()
    const killed = await startScript()
    // Both have renewed their leases once by then.
    await setTimeout(LEASE_MS / 2)
    killed.child.kill('SIGKILL')
    await waitFor(() => expect(downs).not.toEqual([]), { timeout: 3 * LEASE_MS })
    // The lease of the older script would have ended first, if it had not renewed it again.
    expect(downs).toEqual([{ pid: killed.child.pid, reason: 'expired' }])
    expect(registry.lookupAll('Clock')).toMatchObject([{ metadata: { pid: older.child.pid } }])
    expect(older.errors() + killed.errors()).toBe('')
  },
)

test.skipIf(noCurl)('the shell script unregisters its service on SIGTERM', async () => {
  const { registry, downs, startScript } = await joinSidecar()
  const script = await startScript()
  script.child.kill('SIGTERM')
  expect(await script.code).toBe(0)
  await waitFor(() => expect(downs).toEqual([{ pid: script.child.pid, reason: 'unregistered' }]))
  expect(registry.lookup('Clock')).toMatchObject({ ok: false, error: 'noservice' })
})
