import { parseArgs } from 'node:util'
import { LAST_RELEASE } from '../released/project.ts'
import { compareDays } from './days.ts'
import { compareFleets } from './fleets/index.ts'
import { compareStops } from './stops/index.ts'
import { versionAt, workingTree } from './versions.ts'

// Plays the same random days, fleets and stops on a commit and on the working tree: `npm run compare -- [COMMIT] --only days --seed 1 --count 40`.
//
// It finds regressions in situations that no test lists. The default commit is the last release. A day takes about a second
// on each side. Its outcome is cached, so the commit is played only once.
//
// A day is a story of the checker, drawn by `test/promises/day.ts`. It has 2 to 40 nodes, a profile, a way of joining,
// often a rolling update, and three to six events that overlap. It ends with a quiet time. `figures.ts` lists what is
// compared, such as how long a dead node stays listed. The command fails with the first two of these results:
//
// - `day 24 breaks P1`: the checker has found a broken promise on the working tree. The shortened day follows. `--shorten
//   0` skips that.
// - `day 32 is clearly worse`: a figure exceeds its margin in `margins.ts`. The day was played five times with other random
//   numbers, and was worse in most of them and in their mean.
// - `All packets were identical`: both sides sent the same bytes at the same times. Expect this of a refactoring, against a
//   commit with the same version number, because nodes announce it. It says nothing about code that no day reaches, such as
//   that for overload and for firewalls that reject.
//
// It then plays as many fleets: servers with limited capacity, their callers, and one or two faults from
// `fleets/faults.ts`. A fleet takes about two seconds. It counts the calls of the real client that fail with the defaults, on
// both commits. If the working
// servers are at most 95 % busy, no fleet may be clearly worse than on the other commit. Each is also played with
// `safeRollouts: false`, which must not be clearly better. `fleets/judge.ts` has the margin and the allowances.
//
// Last, it plays as many stops, which take about two seconds each. A stop is a real process with some kinds of work, which
// is stopped in one or two ways: see `stops/story.ts`. It must keep the promises S1 to S4, end in the same way as on the
// other commit, and not take clearly longer. That commit must have `rollcall/service`.
//
// `--only days`, `--only fleets` and `--only stops` play one kind.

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
if (only !== undefined && !['days', 'fleets', 'stops'].includes(only))
  reject(`--only must be days, fleets or stops, not ${only}`)
const before = versionAt(commit) ?? reject(`this clone has no commit ${commit}`)
const after = await workingTree()
const seeds = Array.from({ length: count }, (_, index) => first + index)
const print = (line: string) => void process.stdout.write(`${line}\n`)

print(`${commit} → the working tree`)
const plays = (kind: string) => (only ?? kind) === kind
const folders = async () => ({ before: await before.folder(), after: await after.folder() })
const results = [
  !plays('days') || (await compareDays({ before, after, seeds, shortening, print })),
  !plays('fleets') || (await compareFleets({ ...(await folders()), seeds })),
  !plays('stops') || (await compareStops({ ...(await folders()), seeds, print })),
]
process.exitCode = results.every(Boolean) ? 0 : 1
