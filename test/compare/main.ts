import { parseArgs } from 'node:util'
import { LAST_RELEASE } from '../released/project.ts'
import { compareDays } from './days.ts'
import { compareFleets } from './fleets/index.ts'
import { versionAt, workingTree } from './versions.ts'

// Plays the same random days and fleets on a commit and on the working tree: `npm run compare -- [COMMIT] --only days --seed 1 --count 40`.

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: 'string' },
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '40' },
    shorten: { type: 'string', default: '30' },
  },
})

function reject(text: string): never {
  process.stderr.write(`${text}\n`)
  process.exit(2)
}

function wholeNumber(option: 'seed' | 'count' | 'shorten', least: number): number {
  const value = /^\d+$/.test(values[option]) ? Number(values[option]) : NaN
  return value >= least
    ? value
    : reject(`--${option} must be a whole number from ${least}, not ${values[option]}`)
}

const [first, count, shortening] = [
  wholeNumber('seed', 0),
  wholeNumber('count', 1),
  wholeNumber('shorten', 0),
]
const [commit = LAST_RELEASE, ...more] = positionals
if (more.length > 0) reject(`name one commit, not ${positionals.join(' ')}`)
const { only } = values
if (only !== undefined && only !== 'days' && only !== 'fleets')
  reject(`--only must be days or fleets, not ${only}`)
const before = versionAt(commit) ?? reject(`this clone has no commit ${commit}`)
const after = await workingTree()
const seeds = Array.from({ length: count }, (_, index) => first + index)
const print = (line: string) => void process.stdout.write(`${line}\n`)

print(`${commit} → the working tree`)
const areDaysGood = only === 'fleets' || (await compareDays({ before, after, seeds, shortening, print }))
const areFleetsGood =
  only === 'days' ||
  (await compareFleets({ before: await before.folder(), after: await after.folder(), seeds }))
process.exitCode = areDaysGood && areFleetsGood ? 0 : 1
