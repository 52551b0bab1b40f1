import { forming } from './cluster/forming.ts'
import { idle } from './cluster/idle.ts'
import { compareWithRelease } from './cluster/release.ts'
import { printTable } from './cluster/report.ts'

/** Measures clusters of processes on loopback with default options. A wrong result fails the benchmark. */
const PARTS: Readonly<Record<string, () => Promise<void>>> = {
  idle: async () => printTable('cluster idle', await idle()),
  'forming 50': async () => printTable('cluster forming 50', await forming(50)),
  release: compareWithRelease,
}

const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(PARTS)
const unknown = chosen.filter((name) => !Object.hasOwn(PARTS, name))
if (unknown.length > 0) {
  console.error(`unknown part: ${unknown.join(', ')}. Choose from: ${Object.keys(PARTS).join(', ')}.`)
  process.exit(2)
}
for (const name of chosen) {
  console.log(`measuring: ${name}`)
  await PARTS[name]?.()
}
