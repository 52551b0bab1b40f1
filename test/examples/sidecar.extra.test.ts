import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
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
  /** All that the scripts have sent to the sidecar. */
  readonly sent: () => string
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
  let sent = ''
  const tap = createServer((client) => {
    const agent = connect(Number(new URL(ready.url).port), '127.0.0.1')
    client.on('data', (chunk) => (sent += String(chunk))).on('error', () => agent.destroy())
    client.pipe(agent.on('error', () => client.destroy())).pipe(client)
  })
  await once(tap.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void tap.close())
  const url = `http://127.0.0.1:${(tap.address() as AddressInfo).port}`
  const env = { ROLLCALL_URL: url, ROLLCALL_TOKEN: TOKEN, LEASE_MS: String(LEASE_MS) }
  const startScript = async (): Promise<Run> => {
    const script = start('examples/sidecar.sh', [], env)
    const service = { address: '127.0.0.1:3700', nodeName: 'side', metadata: { pid: script.child.pid } }
    await expect
      .poll(() => registry.lookupAll('Clock', '1.0.0'))
      .toContainEqual(expect.objectContaining(service))
    return script
  }
  return { registry, downs, sent: () => sent, startScript }
}

const noCurl = isProgramMissing('curl', 'the shell example is not tested')

test.skipIf(noCurl)(
  'a service in a shell script can be looked up, and expires after the script dies',
  async () => {
    const { registry, downs, sent, startScript } = await joinSidecar()
    const older = await startScript()
    const killed = await startScript()
    // The second request of a script renews its lease.
    for (const { child } of [older, killed])
      await expect
        .poll(() => sent().match(new RegExp(`^\\w+ /\\S*\\D${child.pid}\\b`, 'gm'))?.length)
        .toBeGreaterThan(1)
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
