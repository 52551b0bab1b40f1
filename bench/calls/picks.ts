import { setImmediate } from 'node:timers/promises'
import type * as rollcall from '../../src/index.ts'
import { LAST_RELEASE, releasedProject } from '../../test/released/project.ts'
import { projectWithPackage } from '../../test/support/bundled.ts'
import { quantile } from '../cluster/report.ts'
import { markdownTable } from '../markdown.ts'
import { importBuilt } from './built.ts'

const ROUNDS = 60
const CALLS = 40_000

/** The number of instances, and the probability that a call fails at the instance with this place. */
const CASES: Readonly<Record<string, readonly [instances: number, rateAt: (place: number) => number]>> = {
  '4 healthy instances': [4, () => 0],
  '1,000 healthy instances': [1_000, () => 0],
  'one of 1,000 fails 30 %': [1_000, (place) => (place === 0 ? 0.3 : 0)],
  'all of 1,000 fail 2 %': [1_000, () => 0.02],
}

const ignore = (): void => undefined
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

/** Returns the time of one call, ns. */
function timeCalls(selector: rollcall.ServiceSelector, rateAt: (place: number) => number): number {
  const start = performance.now()
  for (let done = 0; done < CALLS; done++) {
    const pick = selector.acquire()
    pick.report(Math.random() < rateAt(Number(pick.service?.metadata['place'])) ? 'error' : 'ok')
  }
  return (1e6 * (performance.now() - start)) / CALLS
}

/** Prints what `acquire` and `report` cost with `safeRollouts`. The last release and the working tree take turns in one process. */
export async function picks(): Promise<void> {
  const projects = [await releasedProject(LAST_RELEASE), await projectWithPackage()]
  const packages = await Promise.all(projects.map((project) => importBuilt(project, 'index')))
  const rows: string[][] = []
  for (const [name, [instances, rateAt]] of Object.entries(CASES)) {
    const sides = await Promise.all(
      packages.map(async ({ createRegistry }) => {
        const registry = await createRegistry({ safeRollouts: true, logger })
        for (let place = 0; place < instances; place++)
          registry.register({ name: 'Web', version: '1.0.0', metadata: { place } })
        return { registry, selector: registry.select('Web', '^1.0.0'), times: [] as number[] }
      }),
    )
    for (let round = 0; round < ROUNDS; round++) {
      for (const { selector, times } of sides) times.push(timeCalls(selector, rateAt))
      await setImmediate()
    }
    await Promise.all(sides.map(({ registry }) => registry.close()))
    const [before = NaN, after = NaN] = sides.map(({ times }) => quantile(times, 0.5))
    rows.push([name, `${before.toFixed(0)} ns`, `${after.toFixed(0)} ns`, (after / before).toFixed(2)])
  }
  console.log(markdownTable(['acquire and report', LAST_RELEASE, 'working tree', 'ratio'], rows))
}
