import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { bundled } from '../../bundled.ts'
import { raisePriority } from '../../hosts/lab.ts'
import { monotonicNow } from '../../processes/child-protocol.ts'
import { Fleet, until, type Child } from '../../processes/fleet.ts'
import type { Cluster, ClusterOptions, Machine } from '../cluster.ts'
import type { Drill } from '../result.ts'
import type { CrowdCommands } from './crowd.ts'

/** A storm on a busy machine can take this long. */
export const STORM = { deadlineMs: 120_000 } as const

/** The limits of the HTTP API would refuse a crowd that comes from one address. */
const HTTP = {
  maxStreams: 12_000,
  maxStreamsPerAddress: 12_000,
  maxConnections: 24_000,
  maxConnectionsPerAddress: 24_000,
  maxRegistrationsPerAddress: 1_000,
  requestsPerSecond: 1_000_000,
}

/** The nodes have the default time for silence, because storms test load, not failure detection. */
const OPTIONS = {
  registry: { flush: 'eager', maxBackoffMs: 500 },
  http: HTTP,
  callTimeoutMs: 60_000,
  isUrgent: false,
} as const

export interface Storm {
  /** The machines that the storm restarts. All others must lose nothing. */
  readonly victims?: (cluster: Cluster) => readonly Machine[]
  readonly flags?: ClusterOptions['flags']
  /** How long blocks are still measured after the recovery. Default: 0. */
  readonly aftermathMs?: number
  /** Starts to measure the blocks of a node. */
  readonly measure: (machine: Machine) => Promise<void>
  /** Builds what the storm will hit. Returns the storm itself, which resolves when the cluster has recovered. */
  readonly prepare: (cluster: Cluster, crowd: Child<CrowdCommands>) => Promise<() => Promise<void>>
}

/** Returns the drill of a storm. It asserts that nothing established is lost, and measures the longest block. */
export const stormDrill = ({
  victims = () => [],
  flags,
  aftermathMs = 0,
  measure,
  prepare,
}: Storm): Drill => ({
  options: flags === undefined ? OPTIONS : { ...OPTIONS, flags },
  async run(cluster) {
    const fleet = new Fleet<CrowdCommands>(await bundled(new URL('./crowd.ts', import.meta.url)))
    try {
      // The crowd shares a machine with the node of the operator. The switch of the lab is too slow for it.
      const storm = await prepare(cluster, fleet.spawn({ through: cluster.launcher(cluster.ops) }))
      const others = cluster.machines.filter((machine) => !victims(cluster).includes(machine))
      await Promise.all(others.map(measure))
      const startedAt = monotonicNow()
      await storm()
      const restoredMs = monotonicNow() - startedAt
      await setTimeout(aftermathMs)
      await cluster.client.sees('call_served', undefined, monotonicNow())
      const blocks = await Promise.all(cluster.machines.map(({ child }) => child.ask('takeBlocks')))
      for (const machine of others) await assertNothingLost(machine, others, startedAt)
      const calls = await cluster.calls(startedAt)
      assert.equal(calls.failed, 0, 'calls failed')
      const longest = (time: 'wallMs' | 'unhinderedMs') => Math.max(...blocks.map((block) => block[time]))
      return {
        restoredMs,
        ...calls,
        block: { wallMs: longest('wallMs'), unhinderedMs: longest('unhinderedMs') },
      }
    } finally {
      await fleet.end()
    }
  },
})

/**
 * Lets a node run before the crowd and before processes that are starting. They stand for other machines, so waiting for them
 * is no block of the node.
 */
export function favour({ child: { pid } }: Machine): void {
  raisePriority(pid)
  // Linux shares the CPU between sessions first.
  const session = `/proc/${pid}/autogroup`
  if (existsSync(session)) writeFileSync(session, '-15')
}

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
