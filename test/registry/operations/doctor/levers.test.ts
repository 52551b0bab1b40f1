import { expect, test } from 'vitest'
import { reportedLevers } from '../../../../src/registry/operations/levers/reports.ts'
import { SimNode } from '../../../../src/testing/index.ts'
import { ADMINISTRATORS, MINUTE_MS, pull, TOLD_MS, withCluster } from '../levers/lever-cluster.ts'

const SPEC = { kind: 'out-of-service', service: 'Billing', forMs: 60 * MINUTE_MS } as const

test('the doctor names the registries that have started after the author of a lever has stopped', () =>
  withCluster(async ({ net, admin, deputy, caller }) => {
    const findings = async () =>
      (await net.settle(caller.registry.examine())).findings.filter(({ code }) => code === 'lever-missing')
    const id = pull(admin, SPEC)
    pull(deputy, { ...SPEC, service: 'Mail' })
    await net.run(TOLD_MS)
    expect(await findings()).toEqual([])
    await net.settle(admin.close())
    const join = [caller.address]
    const late = await SimNode.start({ net, name: 'late', join, options: { administrators: ADMINISTRATORS } })
    await SimNode.start({ net, name: 'deaf', join })
    await net.run(10_000)
    expect(await findings()).toMatchObject([
      {
        severity: 'warning',
        summary: `The lever ${id} is missing on 1 node`,
        evidence: [
          'admin has pulled it: Billing is out of service',
          'it is in force on caller, deputy, owner',
          'it is missing on late',
        ],
        nodes: [late.id],
      },
    ])
  }))

test('reports that are no valid levers of the cluster are left out, and the others are sorted by age', () => {
  const report = (id: string, at: number, spec: unknown) => ({
    ...{ id, at, by: { id: 'a', name: 'a' }, leftMs: 5 },
    spec:
      typeof spec === 'string' ? spec : JSON.stringify({ ...SPEC, reason: 'broken', ...(spec as object) }),
  })
  const clusterLevers = [
    report('0000000a', 2, {}),
    report('0000000b', 1, {}),
    report('0000000c', 1, '{'),
    report('0000000d', 1, { kind: 'later' }),
    report('0000000e', 1, { scope: 'node' }),
    report('no id', 1, {}),
  ]
  expect(reportedLevers([{ id: 'b', clusterLevers }, { id: 'old' }] as never, 100)).toMatchObject([
    { lever: { id: '0000000b', until: 105 }, nodes: ['b'] },
    { lever: { id: '0000000a' } },
  ])
})
