import { tableOfRecords } from '../markdown.ts'
import { publish } from '../record/publish.ts'
import { cpuMsSince, type Row } from './cluster.ts'
import { measureCosts } from './costs.ts'
import { measureFaults, measureLoss } from './faults.ts'

// Simulates clusters of growing size on virtual time. Words choose parts, numbers choose sizes, and
// percentages the loss: `npm run bench -- simulation convergence 300 1000`, `npm run bench -- simulation loss 5% 300`.

const PARTS: Readonly<Record<string, (size: number) => Promise<Row>>> = {
  costs: measureCosts,
  convergence: measureFaults,
  loss: (size) => measureLoss(size, losses.length > 0 ? losses.map(parseFloat) : [0, 5, 20]),
}

const words = process.argv.slice(2)
const sizes = words.filter((word) => Number.isInteger(Number(word)) && Number(word) >= 3)
const losses = words.filter((word) => /^\d{1,2}%$/.test(word))
const names = words.filter((word) => !sizes.includes(word) && !losses.includes(word))
const unknown = names.filter((name) => !Object.hasOwn(PARTS, name))
if (unknown.length > 0) {
  console.error(
    `unknown part: ${unknown.join(', ')}. Choose from: ${Object.keys(PARTS).join(', ')}, sizes from 3, and losses such as 5%.`,
  )
  process.exit(2)
}

for (const [name, measure] of Object.entries(PARTS)) {
  if (names.length > 0 && !names.includes(name)) continue
  const table: Record<string, Row> = {}
  for (const size of sizes.length > 0 ? sizes.map(Number) : [10, 30, 100]) {
    console.log(`measuring: ${name} of ${size} nodes`)
    const before = process.cpuUsage()
    table[size.toLocaleString('en')] = await measure(size)
    console.log(`  CPU of the simulator: ${(cpuMsSince(before) / 1_000).toFixed(0)} s`)
  }
  publish(`simulation ${name}`, tableOfRecords('nodes', table))
}
