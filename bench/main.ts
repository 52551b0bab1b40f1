import { spawn } from 'node:child_process'
import { cpus } from 'node:os'
import { fileURLToPath } from 'node:url'
import { bundled } from '../test/support/bundled.ts'
import { record } from './record/record.ts'

/**
 * `npm run bench` runs all benchmarks, `npm run bench -- start memory` only these two. Each checks its own results. Other
 * words choose parts of the benchmark before them: `npm run bench -- cluster idle`, `npm run bench -- faults quick`.
 * `cluster release` compares with the last release. `--record` writes the results into `docs/measurements.md`, the README
 * and the chart (see `bench/record`). Use an idle machine for that.
 *
 * - `cluster 'slowed 100'` and `cluster 'slowed 200'` slow the clocks of their processes, so that two cores stand for many.
 *   They need the Debian package `faketime`, and 200 processes need 16 GB of memory.
 * - `cluster zones` needs root, and the Debian packages `iproute2`, `nftables`, `faketime` and `serf`.
 * - `peers`, `presence` and `fleet` compare rollcall with other systems. They skip what is not installed, and say how to
 *   get it. For Phoenix.Tracker they need Elixir, and in `ROLLCALL_PHOENIX_EBIN` a folder with the compiled modules of
 *   `phoenix_pubsub`.
 * - `messages` compares with Redis and NATS, and `holds` with Redis, from the Debian packages `redis-server` and `nats-server`.
 *   Redis with TLS also needs `openssl`.
 */
const BENCHES = [
  'memory',
  'simulation',
  'page',
  'calls',
  'proxy',
  'docker',
  'rollout',
  'cluster',
  'faults',
  'peers',
  'presence',
  'fleet',
  'messages',
  'holds',
  'start',
]

/** Benchmarks that run as a bundle, and their flags. A simulation of 1,000 nodes needs about 8 GB in one process. */
const BUNDLED: Readonly<Record<string, readonly string[]>> = {
  simulation: [
    '--max-old-space-size=12000',
    '--max-semi-space-size=256',
    // Otherwise the buffers of syncs start one collection of the whole heap after the other.
    '--external-memory-accounted-in-global-limit',
  ],
}

const runs: { readonly name: string; readonly parts: string[] }[] = []
const isRecorded = process.argv.includes('--record')
for (const word of process.argv.slice(2).filter((each) => each !== '--record')) {
  if (BENCHES.includes(word)) runs.push({ name: word, parts: [] })
  else if (runs.length > 0) runs.at(-1)?.parts.push(word)
  else {
    console.error(`unknown benchmark: ${word}. Choose from: ${BENCHES.join(', ')}.`)
    process.exit(2)
  }
}
if (runs.length === 0) runs.push(...BENCHES.map((name) => ({ name, parts: [] })))

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

console.log(`Node ${process.version}, ${cpus().length} × ${cpus()[0]?.model ?? 'unknown processor'}`)
for (const { name, parts } of runs) {
  console.log(`\n== ${name}`)
  const file = new URL(`${name}/main.ts`, import.meta.url)
  const flags = BUNDLED[name]
  const script = flags === undefined ? [fileURLToPath(file)] : [...flags, fileURLToPath(await bundled(file))]
  const start = (env = {}): Promise<number | null> => run([...script, ...parts], env)
  const code = await (isRecorded ? record([name, ...parts], start) : start())
  if (code !== 0) {
    console.error(`${name} failed`)
    process.exitCode = 1
  }
}

function run(args: readonly string[], env: NodeJS.ProcessEnv): Promise<number | null> {
  const child = spawn(process.execPath, ['--expose-gc', ...args], {
    stdio: 'inherit',
    env: { ...process.env, ...env },
  })
  // Waits until the benchmark has cleaned up, then runs no further one.
  const end = (signal: NodeJS.Signals): void => {
    child.kill(signal)
    child.once('exit', () => process.exit(1))
  }
  for (const signal of SIGNALS) process.on(signal, end)
  return new Promise((resolve) =>
    child.once('exit', (code) => {
      for (const signal of SIGNALS) process.off(signal, end)
      resolve(code)
    }),
  )
}
