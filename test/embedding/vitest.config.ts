import { defineConfig } from 'vitest/config'

/** These tests need root and the built package, and download their tools. So `npm test` leaves them out. */
export default defineConfig({
  test: {
    include: ['test/embedding/*.test.ts'],
    globalSetup: ['test/embedding/tools.setup.ts'],
    setupFiles: ['test/install/folders.setup.ts'],
    testTimeout: 600_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 90_000, interval: 100 } },
    // The test with real pods mostly waits. It has the largest file, so it starts first, and three others run beside it.
    maxWorkers: 4,
  },
})
