import { rollout } from '../../test/registry/lookup/rollout.ts'
import { markdownTable } from '../markdown.ts'
import { publish } from '../record/publish.ts'

// Simulates the upgrade of 11 instances, and prints how 1,100 lookups are spread at each step. A cell shows how many plain
// lookups return each new and each old instance.

const SETTINGS = {
  default: {},
  "`versions: 'all'`": { versions: 'all' },
  '`minShare: 0.5`': { minShare: 0.5 },
} as const
/** The numbers of new instances that are shown: the first steps, those around the half, and the last with an old instance. */
const STEPS = [1, 2, 5, 6, 10]

const mean = (calls: readonly number[]): string =>
  Math.round(calls.reduce((a, b) => a + b) / calls.length).toLocaleString('en')

const results = await rollout(Object.values(SETTINGS))
const rows = STEPS.map((step) => [
  String(step),
  ...results.flatMap((steps) =>
    steps.flatMap(({ upgraded, calls }) =>
      upgraded === step ? `${mean(calls.new)} / ${mean(calls.old)}` : [],
    ),
  ),
])
publish('rollout', markdownTable(['new instances', ...Object.keys(SETTINGS)], rows))
