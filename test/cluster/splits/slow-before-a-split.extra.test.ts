import { expect, test } from 'vitest'
import { DOWN_MS, REALISTIC, settled, shows } from '../large.ts'
import { onSeeds } from '../scenario.ts'

const PERIOD_MS = 1_500
/** With rare probes, a node counts as slow for long after its last delay. */
const options = { probePeriodMs: 4_000 }

test.each([1, 3])(
  '%i nodes that were slow before a split see the other side go down in time',
  async (count) => {
    await onSeeds(3, REALISTIC, async (net) => {
      const nodes = await settled(net, 24, options)
      const [few, others] = [nodes.slice(-count), nodes.slice(0, -count)]
      net.setFaults(few, others, { delayMs: [800, 900] })
      await net.run(60_000)
      net.setFaults(few, others, { delayMs: [1, 2] })
      await net.run(20_000)
      for (const node of few) expect(node.tracker.diagnostics().awareness).toBeGreaterThan(2)
      net.partition(few, others)
      await net.run(DOWN_MS + PERIOD_MS)
      for (const node of few)
        expect(others.filter((other) => shows(node, other)).map(({ name }) => name)).toEqual([])
    })
  },
)
