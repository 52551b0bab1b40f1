import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { HTTP_DEFAULTS } from '../../../src/http/options.ts'
import { until, type Child } from '../../processes/fleet.ts'
import { TOKEN } from '../cluster.ts'
import type { CrowdCommands } from './crowd.ts'
import { allCount, STORM, stormDrill } from './storm.ts'

const FLEET = 200
/** Watches that ask for the large service. */
const READERS = 20
const WATCHES = HTTP_DEFAULTS.maxStreams
const LEASES = { count: HTTP_DEFAULTS.maxRegistrations, periodMs: 3_000 }

export interface StormSizes {
  /** Instances of the large service. */
  readonly instances: number
  readonly leaseMs: number
  /** How often each lease is renewed. */
  readonly rounds: number
}

/** Waits until all watches are connected, and have the same snapshot. That must not be `old`. Returns its id. */
async function allAgree(crowd: Child<CrowdCommands>, reconnections: number, old = ''): Promise<string> {
  let seen = await crowd.ask('watched')
  await until(
    async () => {
      seen = await crowd.ask('watched')
      const isConnected = seen.reconnections >= reconnections && seen.fewestBytes > 0
      return isConnected && seen.ids.length === 1 && seen.ids[0] !== old
    },
    { what: () => `all watches agree: ${JSON.stringify(seen)}`, ...STORM },
  )
  assert.equal(seen.resets, 0, 'watches could not continue')
  return seen.ids[0]!
}

/** The storms, by name. */
export const stormsWith = ({ instances, leaseMs, rounds }: StormSizes) => ({
  /** Two processes with 100 registrations each are killed, and start again. */
  'fleet-restart': stormDrill({
    victims: ({ servers }) => servers.slice(1),
    async prepare(cluster) {
      const owners = cluster.servers.slice(1)
      for (const { child } of owners) await child.ask('registerMany', 'Fleet', FLEET / owners.length)
      await allCount(cluster, 'Fleet', FLEET)
      return async () => {
        await Promise.all(
          owners.map(async (owner) => {
            await cluster.restart(owner)
            // Each stands for a process of its own, so each has its own turn.
            await owner.child.ask('registerMany', 'Fleet', FLEET / owners.length, 1)
          }),
        )
        await allCount(cluster, 'Fleet', FLEET)
        await cluster.settle()
      }
    },
  }),

  /** All watches lose their connection and continue. Then the service changes, and each must get the change. */
  'watches-reconnect': stormDrill({
    async prepare({ ops, servers }, crowd) {
      await crowd.ask('watch', `${ops.url}/v1/watch/Watched`, WATCHES)
      const first = await allAgree(crowd, 0)
      return async () => {
        await crowd.ask('disconnect')
        await allAgree(crowd, WATCHES)
        await servers[0].child.ask('registerMany', 'Watched', 1)
        await allAgree(crowd, WATCHES, first)
      }
    },
  }),

  /** A node restarts and needs all of a large service. At the same time, new watches ask for all of it. */
  'large-snapshots': stormDrill({
    victims: ({ servers }) => [servers[2]],
    async prepare(cluster, crowd) {
      const [owner, , newcomer] = cluster.servers
      await owner.child.ask('registerMany', 'Large', instances)
      await allCount(cluster, 'Large', instances)
      return async () => {
        await cluster.restart(newcomer)
        await crowd.ask('watch', `${cluster.ops.url}/v1/watch/Large`, READERS)
        await allAgree(crowd, 0)
        // An instance takes more than 100 bytes.
        assert((await crowd.ask('watched')).fewestBytes > 100 * instances, 'a snapshot is incomplete')
        await allCount(cluster, 'Large', instances)
      }
    },
  }),

  /** All leases are renewed at the same moments. None may expire. */
  'leases-in-step': stormDrill({
    async prepare(cluster, crowd) {
      const { count, periodMs } = LEASES
      const { url } = cluster.ops
      const spec = { name: 'Leased', version: '1.0.0', leaseMs }
      assert.deepEqual(await crowd.ask('leases', url, TOKEN, count, spec), [201])
      return async () => {
        for (let round = 0; round < rounds; round++) {
          const [statuses] = await Promise.all([crowd.ask('leases', url, TOKEN, count), setTimeout(periodMs)])
          assert.deepEqual(statuses, [200])
        }
        await allCount(cluster, 'Leased', count)
      }
    },
  }),
})
