import type { Reporter, TestModule } from 'vitest/node'

const SHOWN = 20

/** Prints the slowest tests of a run: `npm run test:slowest`, optionally with `-- --project unit` or a folder. */
export default class SlowestTests implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const tests = modules.flatMap((module) =>
      [...module.children.allTests()].map((test) => ({
        ms: test.diagnostic()?.duration ?? 0,
        name: `${module.relativeModuleId} > ${test.fullName}`,
      })),
    )
    const slowest = tests.sort((a, b) => b.ms - a.ms).slice(0, SHOWN)
    const lines = slowest.map(({ ms, name }) => `${(ms / 1_000).toFixed(1).padStart(7)} s  ${name}`)
    const seconds = (slowest.reduce((sum, { ms }) => sum + ms, 0) / 1_000).toFixed(0)
    process.stdout.write(`\nThe ${slowest.length} slowest tests took ${seconds} s:\n${lines.join('\n')}\n`)
  }
}
