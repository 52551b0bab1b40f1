import { expect, test } from 'vitest'
import type { Finding, FindingCode } from '../../src/index.ts'
import { wait } from '../processes/cluster.ts'
import { until } from '../processes/fleet.ts'
import type { Host } from './host.ts'
import { useHosts } from './hosts.ts'
import { expectSame } from './expectations.ts'
import { describeFaults } from './suite.ts'

/** Waits until the doctor has exactly one finding with this code, or none without a code. */
async function expectOnly({ child }: Host, code?: FindingCode): Promise<Finding | undefined> {
  let findings: readonly Finding[] = []
  await until(
    async () => {
      ;({ findings } = await child.ask('examine', 5_000))
      return findings.map((finding) => finding.code).join() === (code ?? '')
    },
    { what: () => `only ${code ?? 'nothing'} is found, not ${JSON.stringify(findings)}`, deadlineMs: 40_000 },
  )
  return findings[0]
}

describeFaults('the doctor', () => {
  const { hosts, cluster, start, jumpClock, partition, oneWay, freeze, thaw } = useHosts({
    size: 3,
    clocks: true,
    periods: { tracker: { permdownPeriodMs: 600_000, flapLimit: 100 } },
  })
  const [a, b, c] = hosts as [Host, Host, Host]

  test('finds nothing in a healthy cluster', async () => {
    await cluster()
    await expectOnly(a)
  })

  test('clock-offset', async () => {
    await cluster()
    await jumpClock(b, 60_000)
    expect(await expectOnly(a, 'clock-offset')).toMatchObject({ nodes: [b.id] })
  })

  test('node-frozen', async () => {
    await cluster()
    await b.child.ask('freeze', true)
    expect(await expectOnly(a, 'node-frozen')).toMatchObject({ nodes: [b.id] })
    await b.child.ask('freeze', false)
  })

  test('no-ready-instance', async () => {
    await cluster()
    await b.child.ask('update', b.instance, { state: 'unready' })
    expect(await expectOnly(a, 'no-ready-instance')).toMatchObject({ service: 'b' })
    await b.child.ask('update', b.instance, { state: 'ready' })
  })

  test('zones-disagree', async () => {
    await cluster()
    await c.child.ask('refuse', 'b')
    expect(await expectOnly(a, 'zones-disagree')).toMatchObject({ service: 'b', nodes: [c.id] })
    await c.child.ask('refuse', '')
  })

  test('node-isolated, and no-answer on the other side', async () => {
    await cluster()
    await partition([a], [b, c])
    const findings = await Promise.all([expectOnly(a, 'node-isolated'), expectOnly(b, 'no-answer')])
    expect(findings).toMatchObject([{ nodes: [a.id] }, { nodes: [a.id] }])
  })

  test('one-way-link', async () => {
    await cluster()
    await oneWay([b], [c])
    expect((await expectOnly(a, 'one-way-link'))?.nodes.toSorted()).toEqual([b.id, c.id].sort())
  })

  test('node-blocked', async () => {
    await cluster()
    freeze(b)
    await wait(1_500)
    thaw(b)
    expect(await expectOnly(a, 'node-blocked')).toMatchObject({ nodes: [b.id] })
    await start(b)
  })

  // Each of these tests starts one node with a wrong option.
  test.each([
    ['options-conflict', { tracker: { maxKeyBytes: 128 } }],
    ['name-conflict', { name: 'b' }],
    ['address-unreachable', { mesh: { advertise: '127.0.0.1:7400' } }],
  ] as const)('%s', async (code, setup) => {
    await cluster()
    await start(c, setup)
    expect((await expectOnly(a, code))?.nodes).toContain(c.id)
    await start(c)
  })

  test('heads-differ', async () => {
    await cluster()
    await start(c, { tracker: { maxReplicaBytes: 40_000 } })
    await expectSame(hosts)
    await b.child.ask('update', b.instance, { metadata: { text: 'x'.repeat(15_000) } })
    expect(await expectOnly(a, 'heads-differ')).toMatchObject({ nodes: [b.id, c.id] })
    await start(c)
  })

  test('node-flapping', async () => {
    await cluster()
    await start(a, { tracker: { flapLimit: 1 } })
    for (let count = 0; count < 2; count++) {
      await expectSame(hosts)
      await start(c)
    }
    expect(await expectOnly(a, 'node-flapping')).toMatchObject({ nodes: [c.id] })
  })
})
