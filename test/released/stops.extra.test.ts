import { join } from 'node:path'
import { expect } from 'vitest'
import { compareStops } from '../compare/stops/index.ts'
import { projectWithPackage } from '../support/bundled.ts'
import { testWithRelease } from './release.ts'

testWithRelease(
  'the first thirty random stops keep their promises, and none is worse than on that release',
  async (released) => {
    const before = join(released, 'node_modules/rollcall')
    const after = join(await projectWithPackage(), 'node_modules/rollcall')
    const seeds = Array.from({ length: 30 }, (_, at) => at + 1)
    const report: string[] = []
    const isGood = await compareStops({ before, after, seeds, print: (line) => report.push(line) })
    expect(isGood, report.join('\n')).toBe(true)
  },
)
