import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'vitest'
import type { createRegistry } from '../../src/index.ts'
import { drawStory, play } from '../registry/holds/promises/play.ts'
import { testWithRelease } from './release.ts'

for (let seed = 101; seed <= 110; seed++) {
  testWithRelease(`H1 to H5 hold in the story ${seed}, where some nodes run it`, async (project) => {
    const entry = pathToFileURL(resolve(project, 'node_modules/rollcall/dist/index.js'))
    const released = (await import(entry.href)) as { createRegistry: typeof createRegistry }
    let started = 0
    const createEarlier: typeof createRegistry = (options) => {
      started++
      return released.createRegistry(options)
    }
    const { grants } = await play({ ...drawStory(seed), createEarlier })
    expect(grants).toBeGreaterThan(50)
    expect(started).toBeGreaterThan(0)
  })
}
