import { availableParallelism } from 'node:os'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { LongestFirst } from './test/support/longest-first.ts'

/** Folders of tests that open sockets on this machine or start processes. */
const SOCKETS = [
  'test/**/sockets/**/*.test.ts',
  'test/docs/**/*.test.ts',
  'test/examples/**/*.test.ts',
  'test/generated/**/*.test.ts',
  'test/registry/health/probes/**/*.test.ts',
  'test/hostile/**/*.test.ts',
  'test/processes/**/*.test.ts',
  'test/released/**/*.test.ts',
  'test/transports/libp2p/**/*.test.ts',
]
/** Tests of processes wait most of the time, so there may be more of them than CPUs. */
const WAITING = { maxWorkers: 2 * availableParallelism(), sequence: { groupOrder: 1 } }
/** The slow ones keep many processes busy. With as many workers, those would wait seconds for a CPU, and miss their times. */
const BUSY = { maxWorkers: availableParallelism() + 1, sequence: { groupOrder: 2 } }
const ALONE = { maxWorkers: 1, sequence: { groupOrder: 3 } }
/** Tests that need a whole core. With a fraction of one, their handshakes and syncs time out, and begin again. */
const HEAVY = ['test/hostile/floods.extra.test.ts', 'test/pubsub/sockets/load.extra.test.ts']
/** Tests that `npm test` leaves out: they are slow, or need root, the git history or another program than Node. */
const EXTRA = ['test/**/*.extra.test.ts']
/** Tests that measure the heap, so they cannot share a process with others. */
const HEAP = ['test/**/*.heap.test.ts']
/** Simulations in which some nodes run the last release. They start git to get it, and then keep a core busy. */
const MIXED = ['test/released/{promises,fleets,holds}.extra.test.ts']
/** Folders of tests that build networks out of network namespaces. They need root. */
const HOSTS = ['test/hosts/**/*.test.ts']
/** Folders of tests that look at the status page with a browser. */
const BROWSER = ['test/page/browser/**/*.test.ts']

/** Most objects of the tests live shortly. These flags keep them in the young generation, where they cost less CPU. */
const YOUNG_OBJECTS = ['--max-semi-space-size=64', '--no-allocation-site-pretenuring']
/** On virtual time, a long pause does no harm. Rare, whole collections save almost a tenth of the CPU. */
const RARE_COLLECTIONS = [
  '--min-semi-space-size=64',
  '--initial-old-space-size=512',
  '--no-incremental-marking',
  '--no-flush-bytecode',
]
/** These tests keep all cores busy. So V8 gains nothing from its own threads, which need a tenth of the CPU. */
const CPU_BOUND = {
  execArgv: [...YOUNG_OBJECTS, ...RARE_COLLECTIONS, '--single-threaded'],
  sequence: { groupOrder: 0 },
}

const simulated = (
  name: string,
  include: string[],
  exclude: string[] = [],
): TestProjectInlineConfiguration => ({
  extends: true,
  test: {
    name,
    include,
    exclude: [
      '**/node_modules/**',
      'test/{install,embedding}/**',
      ...HEAP,
      ...SOCKETS,
      ...HOSTS,
      ...BROWSER,
      ...exclude,
    ],
    setupFiles: ['test/support/no-sockets.ts', 'test/support/fixed-seed.ts'],
    // These tests share nothing, so a worker loads the source once for all its files.
    isolate: false,
    ...CPU_BOUND,
  },
})

/** These tests live by the real time. So the CPU-bound tests end first. */
const real = (
  name: string,
  include: string[],
  workers: typeof BUSY,
  exclude: string[] = [],
): TestProjectInlineConfiguration => ({
  extends: true,
  test: {
    name,
    include,
    exclude: ['**/node_modules/**', ...exclude],
    setupFiles: ['test/support/own-dispatcher.setup.ts'],
    isolate: false,
    execArgv: YOUNG_OBJECTS,
    ...workers,
  },
})

/** Every test file is in exactly one project: `unit` takes what the others leave. `test/README.md` describes them. */
export default defineConfig(({ mode }) => {
  // Only the first call has the mode of the command line. Vitest calls this again for each project.
  process.env['ROLLCALL_TEST_EFFORT'] ??= mode === 'full' ? 'full' : 'quick'
  // Node runs the source as it is, which needs less CPU. `--changed` needs the module graph of Vite.
  const isNative = !process.argv.includes('--changed')
  return {
    test: {
      // Only ends a test that hangs. A test that must be fast measures that itself.
      testTimeout: 300_000,
      hookTimeout: 300_000,
      // Its default of 1 s is too short on a busy machine.
      expect: { poll: { timeout: 30_000 } },
      // Tests cause faults on purpose, and real nodes warn of them on stderr.
      onConsoleLog: (log) => !log.startsWith('rollcall: '),
      globalSetup: ['test/support/plain-environment.ts', 'test/support/bundled.ts'],
      setupFiles: ['test/support/compile-cache.setup.ts'],
      experimental: { viteModuleRunner: !isNative, nodeLoader: false },
      // Vitest leaves one core idle by default: that is half of a machine with two.
      maxWorkers: availableParallelism(),
      sequence: { sequencer: LongestFirst },
      coverage: { include: ['src/**'], exclude: ['src/wire/generated/**'] },
      projects: [
        simulated('unit', ['test/**/*.test.ts'], EXTRA),
        simulated('extra-unit', EXTRA),
        { extends: true, test: { name: 'heap', include: HEAP, ...CPU_BOUND } },
        { extends: true, test: { name: 'mixed', include: MIXED, ...CPU_BOUND } },
        real('hosts', HOSTS, BUSY),
        real(
          'extra-sockets',
          SOCKETS.map((glob) => glob.replace('.test.ts', '.extra.test.ts')),
          BUSY,
          [...MIXED, ...HEAVY],
        ),
        real('heavy', HEAVY, ALONE),
        real('sockets', SOCKETS, WAITING, EXTRA),
        real('browser', BROWSER, BUSY),
      ],
    },
  }
})
