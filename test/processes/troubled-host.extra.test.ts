import { once } from 'node:events'
import { readdir, writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { createRegistry } from '../../src/node/create.ts'
import { encodeState } from '../../src/transports/libp2p/storage/state-file.ts'
import { bundled } from '../support/bundled.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { makeFolder, pipe, runLines } from '../console/fixtures.ts'
import { start, type Run } from '../console/processes.ts'
import { fakePeers } from '../transports/libp2p/storage/state-peers.ts'
import { waitFor } from '../support/wait-for.ts'

interface Host extends Run {
  readonly folder: string
  readonly url: string
  readonly path: string
  readonly address: string
  readonly order: (line: 'take' | 'free' | 'load') => Promise<void>
}

async function startHost(): Promise<Host> {
  const folder = await makeFolder()
  const script = fileURLToPath(await bundled(new URL('troubled-host.ts', import.meta.url)))
  const run = start('sh', [
    '-c',
    'ulimit -n 256 && exec "$@"',
    'sh',
    process.execPath,
    script,
    folder,
    CLUSTER,
  ])
  await waitFor(() => expect(run.out(), run.errors()).toContain('\n'))
  const order: Host['order'] = async (line) => {
    run.type(`${line}\n`)
    await waitFor(() => expect(run.out(), run.errors()).toContain(`${line}: done`))
  }
  return { ...run, ...(JSON.parse(run.out()) as Pick<Host, 'url' | 'path' | 'address'>), folder, order }
}

test('a process without descriptors lives on, and works again when it has some', async () => {
  const host = await startHost()
  const peer = await createRegistry({ cluster: CLUSTER, join: host.address })
  onTestFinished(() => peer.close())
  await waitFor(() => expect(peer.lookupAll('Checked')).toHaveLength(2))
  const session = pipe(host.path)
  session.type('6 * 7\n')
  await waitFor(() => expect(session.shown()).toBe('42\n'))

  await host.order('take')
  // Whether these fail depends on the moment. They must not end the process.
  await Promise.allSettled([once(get(`${host.url}/v1/nodes`), 'response'), runLines(host.path, '1\n')])
  const newcomer = await createRegistry({ cluster: CLUSTER, join: host.address })
  onTestFinished(() => newcomer.close())
  session.type("(await examine(), diagnostics(), 'asked')\n")
  await waitFor(() => expect(session.shown()).toContain("'asked'"))
  await waitFor(() => expect(peer.lookupAll('Checked').length).toBeLessThan(2))

  await host.order('free')
  await waitFor(() => expect(newcomer.lookupAll('Checked')).toHaveLength(2))
  expect((await fetch(`${host.url}/v1/nodes`)).status).toBe(200)
  expect(await runLines(host.path, '6 * 7\n')).toBe('42\n')
  expect(host.errors()).toBe('')
})

test('a state file is not taken for broken while the process has no descriptors', async () => {
  const host = await startHost()
  await writeFile(join(host.folder, 'saved'), encodeState(CLUSTER, await fakePeers(2)))
  await host.order('take')
  await host.order('load')
  await waitFor(() => expect(host.out()).toMatch(/shortage|peers/))
  await host.order('free')
  await waitFor(() => expect(host.out()).toContain('2 peers'))
  expect(await readdir(host.folder)).not.toContain('saved.broken')
})

test('a lease over HTTP outlives a stall of its node, if its renewal has arrived', async () => {
  const host = await startHost()
  const call = async (method: string, path: string, body?: object): Promise<number> => {
    const headers = { authorization: 'Bearer t', 'content-type': 'application/json' }
    const init = { method, headers, body: JSON.stringify(body ?? {}) }
    return (await fetch(`${host.url}/v1/registrations/mail${path}`, init)).status
  }
  expect(await call('PUT', '', { name: 'Mail', version: '1.0.0', leaseMs: 3_000 })).toBe(201)
  host.child.kill('SIGSTOP')
  const renewal = call('POST', '/renew')
  await setTimeout(4_000)
  host.child.kill('SIGCONT')
  expect(await renewal).toBe(200)
})
