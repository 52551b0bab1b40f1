import { execFileSync } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { build } from 'esbuild'
import { quantile } from './cluster/report.ts'
import { formatTime, markdownTable } from './markdown.ts'
import { publish } from './record/publish.ts'

// The CPU time to import the built package, start a node and close it.

const RUNS = 5

execFileSync(process.execPath, ['scripts/build.mjs'], { stdio: 'inherit' })
const folder = await mkdtemp(join(tmpdir(), 'rollcall-start-'))
const [plain, bundle] = [join(folder, 'start.mjs'), join(folder, 'bundle.mjs')]
await writeFile(
  plain,
  `import { createRegistry } from ${JSON.stringify(resolve('dist/index.js'))}
  await (await createRegistry()).close()
  console.log((process.cpuUsage().user + process.cpuUsage().system) / 1000)`,
)
await build({ entryPoints: [plain], bundle: true, platform: 'node', format: 'esm', outfile: bundle })

const rows = Object.entries({ 'as installed': plain, bundled: bundle }).map(([name, file]) => {
  const times = Array.from({ length: RUNS }, () =>
    Number(execFileSync(process.execPath, [file], { env: {} })),
  )
  return [name, formatTime(quantile(times, 0.5))]
})
await rm(folder, { recursive: true })
publish('start', markdownTable(['program', `CPU time, median of ${RUNS}`], rows))
