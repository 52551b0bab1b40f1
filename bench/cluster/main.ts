import { forming, overloading } from './forming.ts'
import { idleBeside } from './idle-beside.ts'
import { idle } from './idle.ts'
import { buildEntry } from './nodes.ts'
import { compareWithRelease } from './release.ts'
import { printTable } from './report.ts'
import { slowed } from './slowed.ts'
import { work } from './work.ts'
import { splitAndRollout } from './zones/events.ts'
import { publish } from '../record/publish.ts'

/** Measures clusters of processes on this machine with default options. A wrong result fails the benchmark. */
const PARTS: Readonly<Record<string, () => Promise<void>>> = {
  async idle() {
    const rows = await idle()
    printTable('cluster idle', rows.slice(0, 2))
    printTable('cluster idle traffic', rows.slice(2))
  },
  'idle 24': async () => publish('cluster idle 24', await idleBeside(24)),
  'forming 50': async () => publish('cluster forming 50', await forming(50)),
  'slowed 100': async () =>
    publish('cluster slowed 100', await slowed(buildEntry(), { nodes: 100, slower: 3, seeds: 5 })),
  'slowed 200': async () =>
    publish('cluster slowed 200', await slowed(buildEntry(), { nodes: 200, slower: 10, seeds: 1 })),
  zones: async () => publish('cluster zones', await splitAndRollout(60, 3)),
  overloading: async () => console.log(await overloading()),
  work: async () => printTable('cluster work', await work()),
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
