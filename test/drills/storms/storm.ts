import assert from 'node:assert/strict'
import { HTTP_DEFAULTS, HTTP_SERVER_DEFAULTS } from '../../../src/http/options.ts'
import { bundled } from '../../support/bundled.ts'
import { monotonicNow } from '../../processes/child-protocol.ts'
import { Fleet, until, type Child } from '../../processes/fleet.ts'
import type { Cluster, Machine } from '../cluster.ts'
import type { Drill } from '../result.ts'
import type { CrowdCommands } from './crowd.ts'

/** A storm on a busy machine can take this long. */
export const STORM = { deadlineMs: 120_000 } as const

/** The limits of the node are the defaults. The crowd stands for many clients, so its one address may use all of them. */
const HTTP = {
  maxStreamsPerAddress: HTTP_DEFAULTS.maxStreams,
  maxConnectionsPerAddress: HTTP_SERVER_DEFAULTS.maxConnections,
  maxRegistrationsPerAddress: HTTP_DEFAULTS.maxRegistrations,
  requestsPerSecond: 1_000_000,
}

/** The nodes have the default time for silence, because storms test load, not failure detection. */
const OPTIONS = {
  registry: { flush: 'eager', maxBackoffMs: 500 },
  http: HTTP,
  callTimeoutMs: 60_000,
  isUrgent: false,
} as const

interface Storm {
  /** The machines that the storm restarts. All others must lose nothing. */
  readonly victims?: (cluster: Cluster) => readonly Machine[]
  /** Builds what the storm will hit. Returns the storm itself, which resolves when the cluster has recovered. */
  readonly prepare: (cluster: Cluster, crowd: Child<CrowdCommands>) => Promise<() => Promise<void>>
}

/** Returns the drill of a storm. It asserts that no node goes down, no call fails, and nothing is lost. */
export const stormDrill = ({ victims = () => [], prepare }: Storm): Drill => ({
  options: OPTIONS,
  async run(cluster) {
    const fleet = new Fleet<CrowdCommands>(await bundled(new URL('./crowd.ts', import.meta.url)))
    try {
      // The crowd shares a machine with the node of the operator. The switch of the lab is too slow for it.
      const storm = await prepare(cluster, fleet.spawn({ through: cluster.launcher(cluster.ops) }))
      const others = cluster.machines.filter((machine) => !victims(cluster).includes(machine))
      const startedAt = monotonicNow()
      await storm()
      const restoredMs = monotonicNow() - startedAt
      await cluster.client.sees('call_served', undefined, monotonicNow())
      for (const machine of others) await assertNothingLost(machine, others, startedAt)
      const calls = await cluster.calls(startedAt)
      assert.equal(calls.failed, 0, 'calls failed')
      return { restoredMs, ...calls }
    } finally {
      await fleet.end()
    }
  },
})

async function assertNothingLost(
  observer: Machine,
  others: readonly Machine[],
  since: number,
): Promise<void> {
  const losses = (await observer.child.ask('marks', since)).filter(
    ({ kind, node }) =>
      ['node_down', 'service_down', 'other_down', 'unresolved'].includes(kind) &&
      others.some(({ name }) => name === node),
  )
  assert.deepEqual(losses, [], `${observer.name} lost something`)
}

/** Waits until each node has this many ready instances of a service. */
export async function allCount({ machines }: Cluster, service: string, count: number): Promise<void> {
  for (const { name, child } of machines) {
    await until(async () => (await child.ask('count', service)) === count, {
      what: `${name} has ${count} instances of ${service}`,
      ...STORM,
    })
  }
}
