import { defineConfig } from 'vitest/config'

/** These tests need the built package, and download from the npm registry. So `test:all` leaves them out. */
export default defineConfig({
  test: {
    include: ['test/install/*.test.ts'],
    setupFiles: ['test/install/folders.setup.ts'],
    testTimeout: 900_000,
    hookTimeout: 900_000,
    expect: { poll: { timeout: 120_000 } },
    maxWorkers: 2,
  },
})
