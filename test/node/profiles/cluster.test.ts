import { describe, expect, test } from 'vitest'
import { PROFILES, type Profile } from '../../../src/node/profiles.ts'
import { cluster, simulate } from '../../../src/testing/index.ts'
import type { SimNode, SimulatedNetworkOptions } from '../../../src/testing/index.ts'
import { service } from '../../cluster/scenario.ts'
import { effort } from '../../support/effort.ts'

/** The simulated network that each profile is made for. A delay counts for one direction. */
const NETWORKS: Readonly<Record<Profile, Omit<SimulatedNetworkOptions, 'seed'>>> = {
  default: { delayMs: [1, 50], loss: 0.02 },
  local: { delayMs: [0.05, 2] },
  lan: { delayMs: [1, 5], loss: 0.01 },
  wan: { delayMs: [50, 150], loss: 0.05 },
}

/** Silence after which all other nodes must see a hung node as down, ms. */
const GONE_MS: Readonly<Record<Profile, number>> = { default: 31_500, local: 900, lan: 4_500, wan: 42_000 }

const NAMES = Object.keys(PROFILES) as Profile[]
const SEEDS = [1, 2, 3].slice(0, effort(3, 1))

/** Rounds of 25 down periods. One node changes its service after each round. */
const ROUNDS = effort(10, 2)

const downs = (node: SimNode): number => node.events('node_down').length

describe.each(NAMES)('%s', (profile) => {
  const form = (net: Parameters<Parameters<typeof simulate>[1]>[0]): Promise<SimNode[]> =>
    cluster(5, { net, profile, formWithinMs: 60_000 })

  test.each(SEEDS)(
    'a hung node goes down on all other nodes in time, and comes back when it continues; seed %i',
    async (seed) => {
      await simulate({ ...NETWORKS[profile], seed }, async (net) => {
        const nodes = await form(net)
        const [victim, ...others] = nodes.slice().reverse() as [SimNode, ...SimNode[]]
        victim.registry.register(service('s'))
        await net.run(PROFILES[profile].downPeriodMs * (1 + net.random.next()))
        const before = net.clock.now()
        victim.stall(3 * PROFILES[profile].downPeriodMs)
        // A message that was lost before the stall is sent again, so it can arrive during the stall.
        await net.run(GONE_MS[profile] + PROFILES[profile].probeTimeoutMs)
        for (const other of others) {
          const [down, ...more] = other.events('node_down')
          expect(more).toEqual([])
          expect(down?.payload[0].reason).toBe('silent')
          expect(down?.payload[0].node.silentMs).toBeLessThanOrEqual(GONE_MS[profile])
          // It must not go down much too early. Silence counts from the last sign of life before the stall.
          expect(down!.atMs - before).toBeGreaterThan(PROFILES[profile].downPeriodMs / 2)
          expect(other.registry.lookup('s')).toMatchObject({ ok: false })
        }
        await net.run(3 * PROFILES[profile].downPeriodMs)
        await net.until('it is back', 60_000, () => others.every((node) => node.registry.lookup('s').ok))
      })
    },
  )

  // Other tests run the default profile in a healthy network for a long time, so one seed is enough here.
  test.each(profile === 'default' ? SEEDS.slice(0, 1) : SEEDS)(
    `no healthy node goes down within ${25 * ROUNDS} down periods; seed %i`,
    async (seed) => {
      await simulate({ ...NETWORKS[profile], seed }, async (net) => {
        const nodes = await form(net)
        const own = nodes.map((node) => node.registry.register(service(node.name, { n: 0 })))
        for (let n = 1; n <= ROUNDS; n++) {
          await net.run(25 * PROFILES[profile].downPeriodMs)
          own[n % own.length]!.update({ metadata: { n } })
        }
        expect(nodes.map(downs)).toEqual(nodes.map(() => 0))
      })
    },
  )
})

test('local: a node does not go down when its event loop is often blocked for half a second', async () => {
  await simulate({ ...NETWORKS.local, seed: 1 }, async (net) => {
    const nodes = await cluster(4, { net, profile: 'local' })
    for (let n = 0; n < 200; n++) {
      nodes[n % nodes.length]!.stall(500)
      await net.run(700 * (0.5 + net.random.next()))
    }
    expect(nodes.map(downs)).toEqual(nodes.map(() => 0))
  })
})
