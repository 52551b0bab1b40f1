import { execFileSync } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { build } from 'esbuild'
import { quantile } from '../cluster/report.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { publish } from '../record/publish.ts'

// The CPU time to import the built package, start a node and close it, beside the same for Moleculer.

const RUNS = 5
const PRINT_CPU = 'console.log((process.cpuUsage().user + process.cpuUsage().system) / 1000)'

execFileSync(process.execPath, ['scripts/build.mjs'], { stdio: 'inherit' })
const folder = await mkdtemp(join(tmpdir(), 'rollcall-start-'))
const [plain, bundle] = [join(folder, 'start.mjs'), join(folder, 'bundle.mjs')]
await writeFile(
  plain,
  `import { createRegistry } from ${JSON.stringify(resolve('dist/index.js'))}
  await (await createRegistry()).close()
  ${PRINT_CPU}`,
)
const moleculer = join(folder, 'moleculer.cjs')
await writeFile(
  moleculer,
  `const { ServiceBroker } = require(${JSON.stringify(resolve('node_modules/moleculer'))})
  // UDP discovery would leave the loopback interface.
  const broker = new ServiceBroker({ logger: false, transporter: { type: 'TCP', options: { udpDiscovery: false } } })
  broker.start().then(() => broker.stop()).then(() => ${PRINT_CPU})`,
)
await build({ entryPoints: [plain], bundle: true, platform: 'node', format: 'esm', outfile: bundle })

function medianMsOf(file: string): number {
  const times = Array.from({ length: RUNS }, () =>
    Number(execFileSync(process.execPath, [file], { env: {} })),
  )
  return quantile(times, 0.5)
}

const [plainMs, bundleMs, moleculerMs] = [medianMsOf(plain), medianMsOf(bundle), medianMsOf(moleculer)]
await rm(folder, { recursive: true })
publish(
  'start',
  markdownTable(
    [`CPU time, median of ${RUNS}`, 'rollcall', 'Moleculer', 'ratio'],
    [
      ['as installed', formatTime(plainMs), formatTime(moleculerMs), (plainMs / moleculerMs).toFixed(2)],
      ['bundled', formatTime(bundleMs), '–', '–'],
    ],
  ),
)
