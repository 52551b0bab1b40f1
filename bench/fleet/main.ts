import { count, friends } from './audience.ts'
import { crowd } from './crowd.ts'
import { growth } from './growth.ts'
import { period, writers } from './writers.ts'
import { publish } from '../record/publish.ts'

/**
 * Measures a fleet of chat servers on loopback. Each part returns one Markdown table. A wrong result fails the benchmark.
 * `npm run bench -- fleet crowd` runs one part.
 */
const PARTS: Readonly<Record<string, () => Promise<string>>> = {
  writers,
  period,
  crowd,
  friends,
  count,
  growth,
}

const words = process.argv.slice(2)
const unknown = words.filter((word) => !Object.hasOwn(PARTS, word))
if (unknown.length > 0) {
  console.error(`unknown part: ${unknown.join(', ')}. Choose from: ${Object.keys(PARTS).join(', ')}.`)
  process.exit(2)
}
for (const [name, run] of Object.entries(PARTS)) {
  if (words.length === 0 || words.includes(name)) publish(`fleet ${name}`, await run())
}
