import { expect, test } from 'vitest'
import { cluster, simulate, type SimNode } from '../../../../src/testing/index.ts'
import { effort } from '../../../support/effort.ts'
import { examine, summariesOf } from './examined.ts'

/** `ROLLCALL_DOCTOR_RUNS=1000` runs more seeds. */
const RUNS = Number(process.env['ROLLCALL_DOCTOR_RUNS'] ?? effort(12, 3))

/** From now on, a random node adds, changes or removes an instance every 100 ms. */
function keepBusy(nodes: readonly SimNode[]): void {
  const { net } = nodes[0]!
  const act = (): void => {
    const { registry } = net.random.pick(nodes)
    const [, extra] = registry.registrations()
    if (extra === undefined) registry.register({ name: `s${net.random.pick([0, 1, 2])}`, version: '1.1.0' })
    else if (net.random.chance(0.5)) extra.update({ state: net.random.pick(['ready', 'unready'] as const) })
    else extra.unregister()
    net.clock.setTimer(act, 100)
  }
  act()
}

test.each(Array.from({ length: RUNS }, (_, seed) => seed))(
  'a healthy cluster of 20 has no finding, just formed, idle or busy (seed %i)',
  (seed) =>
    simulate({ seed, record: [], realistic: true }, async (net) => {
      const nodes = await cluster(20, { net, each: (at) => ({ zone: `zone-${at % 2}` }) })
      for (const [at, { registry }] of nodes.entries())
        registry.register({ name: `s${at % 3}`, version: '1.0.0' })
      if (seed % 3 > 0) await net.run(net.random.between(0, 8_000))
      if (seed % 2 === 1) keepBusy(nodes)
      await net.run(net.random.between(0, 1_000))
      const examination = await examine(net.random.pick(nodes))
      expect(summariesOf(examination)).toEqual([])
      expect([examination.views.length, examination.confirmed]).toEqual([20, true])
    }),
)
