import { rollout } from '../test/registry/lookup/rollout.ts'

// Simulates the upgrade of 11 instances, and prints how 1,100 calls are spread at each step.

const SETTINGS = {
  default: {},
  "versions: 'all'": { versions: 'all' },
  'minShare: 0.5': { minShare: 0.5 },
} as const

const mean = (calls: readonly number[]): string =>
  calls.length === 0 ? '-' : (calls.reduce((a, b) => a + b) / calls.length).toFixed(0)

const results = await rollout(Object.values(SETTINGS))
const table: Record<string, Record<string, string>> = {}
for (const [index, setting] of Object.keys(SETTINGS).entries()) {
  for (const { upgraded, calls } of results[index] ?? [])
    (table[`${upgraded} of 11 new`] ??= {})[setting] = `${mean(calls.new)} / ${mean(calls.old)}`
}
console.log('Calls to each new / each old instance')
console.table(table)
