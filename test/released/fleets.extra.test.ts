import { join } from 'node:path'
import { expect } from 'vitest'
import { compareFleets } from '../compare/fleets/index.ts'
import { projectWithPackage } from '../support/bundled.ts'
import { effort } from '../support/effort.ts'
import { LAST_RELEASE } from './project.ts'
import { testWithRelease } from './release.ts'

testWithRelease(
  'no fleet fails clearly more calls than on that release',
  async (released) => {
    const before = join(released, 'node_modules/rollcall')
    const after = join(await projectWithPackage(), 'node_modules/rollcall')
    const seeds = Array.from({ length: effort(300, 20) }, (_, at) => at + 1)
    expect(await compareFleets({ before, after, seeds })).toBe(true)
  },
  [LAST_RELEASE],
)
