import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { INCIDENTS } from '../drills/incidents/incidents.ts'
import { useSharedCluster } from '../drills/shared-cluster.ts'
import { describeFaults } from './suite.ts'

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
  test.each(Object.entries(INCIDENTS))('%s', async (_name, drill) => {
    const { calls, failed } = await run(drill)
    expect(failed).toBeLessThan(calls)
  })
})
