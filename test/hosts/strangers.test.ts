import { expect, test } from 'vitest'
import { wait } from '../processes/cluster.ts'
import { until } from '../processes/fleet.ts'
import type { Setup } from '../processes/node.ts'
import { expectSame } from './expectations.ts'
import { DIAL_MS, type Host } from './host.ts'
import { useHosts } from './hosts.ts'
import { describeFaults } from './suite.ts'

describeFaults('an unknown node at the address of a dead one', () => {
  const { hosts, prepare, start, kill, pathTo } = useHosts({ size: 2 })
  const [a, b] = hosts as [Host, Host]
  let strangers = 0

  /** Starts a and b, and replaces b by a node that joins nobody. */
  async function replace(common: Partial<Setup>, first: Partial<Setup> = {}): Promise<void> {
    const alone = { stack: 'default', join: [], ...common } as const
    if (b.isRunning) await kill(b)
    const [prepared] = await Promise.all([
      prepare(b),
      start(a, { ...alone, ...first }),
      start(b, { ...alone, join: [a.address] }),
    ])
    await expectSame(hosts)
    await start(b, { ...alone, name: 'stranger', identityFile: pathTo(`stranger-${strangers++}`) }, prepared)
  }

  test('stays apart with the default name and without a secret', async () => {
    await replace({})
    const hasAnswered = async (): Promise<boolean> =>
      (await a.child.ask('diagnostics')).dials.some(({ lastFailure }) => lastFailure?.includes(b.id))
    await until(hasAnswered, { what: 'a has dialled the stranger' })
    await wait(DIAL_MS)
    await expectSame([a])
    expect(a.eventsOf(b)).toEqual([])
    expect(await b.child.ask('nodeCount')).toBe(1)
  })

  test.each<[string, Partial<Setup>, Partial<Setup>?]>([
    ['the cluster has a name', { mesh: { cluster: 'shop' } }],
    ['the cluster has a secret', { secret: 'a secret of both installations' }],
    ['the address is a seed', {}, { join: [b.address] }],
  ])('joins if %s', async (_, common, first) => {
    await replace(common, first)
    await expectSame(hosts)
  })

  test('joins if the address comes from the state file', async () => {
    const first = { stack: 'default', join: [], mesh: { stateFile: pathTo('state') } } as const
    await Promise.all([start(a, first), start(b, { join: [a.address] })])
    await expectSame(hosts)
    await a.child.ask('close')
    await replace({}, first)
    await expectSame(hosts)
  })
})
