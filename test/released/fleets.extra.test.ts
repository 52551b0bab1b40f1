import { join } from 'node:path'
import { expect } from 'vitest'
import { compareFleets } from '../compare/fleets/index.ts'
import { projectWithPackage } from '../support/bundled.ts'
import { effort } from '../support/effort.ts'
import { testWithRelease } from './release.ts'

/** All fleets in one test would come close to its time limit. */
const BLOCK = 20

for (let first = 1; first <= effort(300, BLOCK); first += BLOCK) {
  testWithRelease(
    `no fleet from seed ${first} on fails clearly more calls than on that release`,
    async (released) => {
      const before = join(released, 'node_modules/rollcall')
      const after = join(await projectWithPackage(), 'node_modules/rollcall')
      const seeds = Array.from({ length: BLOCK }, (_, at) => first + at)
      expect(await compareFleets({ before, after, seeds })).toBe(true)
    },
  )
}
