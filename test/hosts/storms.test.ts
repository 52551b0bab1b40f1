import { expect, test } from 'vitest'
import { STORMS } from '../drills/storms/storms.ts'
import { describeFaults } from './suite.ts'

// A busy machine makes blocks longer. So only `npm run drill` reports them.
describeFaults('a storm loses nothing that is established', () => {
  test.each(Object.entries(STORMS))('%s', async (_name, drill) => {
    expect((await drill()).failed).toBe(0)
  })
})
