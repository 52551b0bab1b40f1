import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { bundled } from '../support/bundled.ts'
import type { ChildCommands } from '../processes/child.ts'
import { Fleet, until, type Child } from '../processes/fleet.ts'
import type { Setup } from '../processes/node.ts'
import { SHORT } from './host.ts'
import { Lab } from './lab.ts'
import { describeFaults } from './suite.ts'

type Node = Child<ChildCommands>

describeFaults('hosts that join one name with all their addresses', () => {
  let folder = ''
  let lab: Lab
  let fleet: Fleet<ChildCommands>

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'rollcall-names-'))
    await writeFile(join(folder, 'hosts'), [1, 2, 3].map((host) => `10.77.0.${host} seeds.test\n`).join(''))
    // Without it, the resolver returns only the first line of a name.
    await writeFile(join(folder, 'host.conf'), 'multi on\n')
    fleet = new Fleet(await bundled(new URL('../processes/child.ts', import.meta.url)))
    lab = await Lab.open(3)
  })

  afterEach(() => fleet.end())

  afterAll(async () => {
    await lab.close()
    await rm(folder, { recursive: true, force: true })
  })

  /** `ip netns exec` gives each process its own mounts, so only this process sees the names. */
  async function start(host: number, setup: Partial<Setup> = {}): Promise<Node> {
    const withNames = ['sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', join(folder, 'hosts')]
    const child = fleet.spawn({
      through: [...lab.on(host), ...withNames],
      env: { RESOLV_HOST_CONF: join(folder, 'host.conf') },
    })
    const options = { listen: '0.0.0.0:7400', join: ['seeds.test:7400'], ...SHORT }
    await child.ask('open', { stack: 'default', name: `host-${host}`, ...options, ...setup })
    return child
  }

  const untilOneCluster = (nodes: readonly Node[]): Promise<void> =>
    until(
      async () =>
        (await Promise.all(nodes.map((node) => node.ask('nodeCount')))).every(
          (count) => count === nodes.length,
        ),
      { what: 'they are one cluster' },
    )

  test('the first says that it is alone, and workers on the others join it', async () => {
    const range = { listen: '0.0.0.0:7400-7403', join: ['seeds.test:7400-7403'] }
    const first = await start(1, range)
    await first.waitFor('problem')
    expect(await first.ask('diagnostics')).toMatchObject({ alone: true, dials: [{ where: range.join[0] }] })
    expect((await first.ask('examine', 5_000)).findings).toContainEqual(
      expect.objectContaining({ code: 'node-alone', severity: 'warning' }),
    )
    await untilOneCluster([first, ...(await Promise.all([2, 2, 3].map((host) => start(host, range))))])
    await until(async () => (await first.ask('diagnostics')).dials.length === 0, { what: 'no dial fails' })
  })

  test('they form one cluster, whose doctor finds an instance on loopback', async () => {
    const [a, b, c] = await Promise.all([start(1), start(2), start(3)])
    await untilOneCluster([a, b, c])
    await a.ask('register', { name: 'Billing', version: '1.0.0', address: 'http://127.0.0.1:8080' })
    await b.waitFor('service_up')
    expect((await b.ask('examine', 5_000)).findings).toContainEqual(
      expect.objectContaining({ code: 'address-local', service: 'Billing' }),
    )
  })

  test('two hosts with copies of one identity file report each other', async () => {
    const setup = { identityFile: join(folder, 'identity') }
    for (const node of [await start(1, setup), await start(2, setup)])
      await node.waitFor('problem', ({ code }) => code === 'ROLLCALL_IDENTITY_CONFLICT')
  })
})
