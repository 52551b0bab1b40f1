import { existsSync } from 'node:fs'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/**
 * Short files whose tests take half a minute or more. Vitest would start them last, and the run would then wait only
 * for them.
 */
const LONG: readonly string[] = [
  'test/hosts/drills.test.ts',
  'test/cluster/replication/churn.heap.test.ts',
  'test/promises/liveness.extra.test.ts',
  'test/promises/large.extra.test.ts',
  'test/promises/healthy.extra.test.ts',
  'test/promises/stories.extra.test.ts',
  'test/promises/memory.extra.test.ts',
  'test/cluster/splits/slow-splits.extra.test.ts',
  'test/cluster/trust/hostile.extra.test.ts',
  'test/released/upgrade.extra.test.ts',
  'test/processes/bad-releases.extra.test.ts',
  'test/processes/rolling.extra.test.ts',
  'test/transports/libp2p/contract.extra.test.ts',
  'test/hostile/floods.extra.test.ts',
  'test/processes/relay.extra.test.ts',
  'test/processes/stopping.extra.test.ts',
]

for (const path of LONG)
  if (!existsSync(new URL(`../../${path}`, import.meta.url))) throw new Error(`${path} does not exist`)

const isLong = ({ moduleId }: TestSpecification): boolean => LONG.some((path) => moduleId.endsWith(path))

/** Starts the longest tests of each project first. The project with most files comes last, so that short ones end the run. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const byProject = new Map<string, TestSpecification[]>()
    for (const file of await super.sort(files)) {
      const { name } = file.project
      const others = byProject.get(name)
      if (others === undefined) byProject.set(name, [file])
      else others.push(file)
    }
    return [...byProject.values()]
      .sort((a, b) => a.length - b.length)
      .flatMap((each) => [...each.filter(isLong), ...each.filter((file) => !isLong(file))])
  }
}
