import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { INCIDENTS } from '../drills/incidents/incidents.ts'
import { useSharedCluster } from '../drills/shared-cluster.ts'
import { describeFaults } from './suite.ts'

/** Retries hide most faults. Three are outages that last as long as the operator needs, so their bound begins at the repair. */
const FAILED_CALLS: Record<string, object> = {
  'zone-unreachable': { failed: 0 },
  'probes-failing': { failedAfterRepair: 0 },
  'zero-endpoints': { failedAfterRepair: 0 },
  'draining-stuck': { failed: 0 },
  'secret-or-identity': { failed: 0 },
  'bad-rollout': { failedAfterRepair: 0 },
  'disk-full': { failed: 0 },
  'split-brain': { failed: 0 },
  overload: { failed: 0 },
  'lost-messages': { failed: 0 },
  'flapping-node': { failed: 0 },
}

test('each runbook has a drill', () => {
  const pages = readdirSync('docs/runbooks').filter((file) => file !== 'index.md')
  expect(pages.sort()).toEqual(
    Object.keys(INCIDENTS)
      .map((name) => `${name}.md`)
      .sort(),
  )
})

describeFaults('the commands of a runbook end its incident', () => {
  const run = useSharedCluster()
  test.each(Object.entries(INCIDENTS))('%s', async (name, drill) => {
    const result = await run(drill)
    expect(result.calls).toBeGreaterThan(0)
    expect(result).toMatchObject(FAILED_CALLS[name]!)
  })
})
