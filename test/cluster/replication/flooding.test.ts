import { expect, test } from 'vitest'
import { cluster, simulate } from '../../../src/testing/index.ts'
import type { SimNode } from '../../../src/testing/index.ts'
import { service } from '../scenario.ts'

test('a node that writes too fast is suspected, and others keep its last state until it writes less', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const each = (index: number) => ({ maxWritesPerSecond: index === 1 ? 1_000 : 5 })
    const [a, b, c] = (await cluster(3, { net, each })) as [SimNode, SimNode, SimNode]
    const registration = b.registry.register(service('s'))
    c.registry.register(service('s'))
    const explanation = () => a.registry.explain('s').find(({ node }) => node === b.id)
    const seen = () => explanation()?.instance?.metadata['n']
    const write = (from: number, to: number): void => {
      for (let n = from; n <= to; n++) registration.update({ metadata: { n } })
    }
    write(1, 500)
    await net.until('a has the first burst, and the other instance', 5_000, () => {
      return seen() === 500 && a.registry.lookupAll('s').length === 2
    })
    write(501, 1_000)
    await net.until('a suspects b', 5_000, () => a.registry.tracker.suspicionOf(b.id) === 'flooding')
    expect(explanation()).toMatchObject({
      reason: 'suspected',
      text: `s 1.0.0 on ${b.name} matches, but its node exceeds a limit, and others do not`,
    })
    expect(seen()).toBe(500)
    await net.until('a has the second burst', 30_000, () => seen() === 1_000)
    expect(a.registry.tracker.suspicionOf(b.id)).toBeUndefined()
  })
})
