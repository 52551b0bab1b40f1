import { etcd } from './etcd.ts'
import { measure } from './measure.ts'
import { moleculer } from './moleculer.ts'
import { phoenix } from './phoenix.ts'
import { printResults, type Results } from './report.ts'
import { eagerRollcall, rollcall } from './rollcall.ts'
import { measureAll, measureRegistrations } from './work.ts'

// Compares rollcall with other registries. All do the same work, one after another. A wrong result fails the benchmark.

const results: Record<string, Results> = {
  [rollcall.name]: {
    ...(await measure(rollcall, measureAll)),
    eager: await measure(eagerRollcall, measureRegistrations),
  },
}
for (const system of [moleculer, etcd, phoenix]) {
  if (system.missing === undefined) results[system.name] = await measure(system, measureAll)
  else console.log(`skipping: ${system.name}: ${system.missing}`)
}
printResults(results)
