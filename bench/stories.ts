import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { createRegistry } from '../src/index.ts'
import { releasedProject } from '../test/released/project.ts'
import { compare } from './events/compare.ts'
import { markdownTable } from './markdown.ts'
import { play, type Code, type Figures, type Setup } from '../test/registry/balance/play.ts'
import { STORIES, type Story } from '../test/registry/balance/stories.ts'

// Plays bad releases, outages and bad requests on 0.7.0 and on the working tree: `npm run bench -- stories --only=route --seeds=20`.

const RELEASE = 'f28e9b70'
const BALANCES = ['weighted', 'round-robin', 'random', 'least-pending', 'hash', 'first'] as const
const FIGURES = ['failed', 'load', 'warnings'] as const

const { values } = parseArgs({
  options: { only: { type: 'string', default: '' }, seeds: { type: 'string', default: '5' } },
})
const stories = Object.entries(STORIES).filter(([name]) => name.includes(values.only))
const seeds = Number(values.seeds)
if (stories.length === 0 || !Number.isInteger(seeds) || seeds < 2) {
  console.error(
    `--seeds must be a whole number from 2, and --only a part of one of: ${Object.keys(STORIES).join('; ')}`,
  )
  process.exit(2)
}

const entry = join(await releasedProject(RELEASE), 'node_modules/rollcall/dist/index.js')
const released = { ...((await import(pathToFileURL(entry).href)) as Code), isBefore080: true }

async function cellsOf(story: Story, setup: Omit<Setup, 'seed'>): Promise<string[]> {
  const [before, after]: [Figures[], Figures[]] = [[], []]
  for (let seed = 1; seed <= seeds; seed++) {
    before.push(await play(released, story, { ...setup, seed }))
    after.push(await play({ createRegistry }, story, { ...setup, seed }))
  }
  return FIGURES.map((figure) => {
    const cell = compare(
      before.map((run) => run[figure]),
      after.map((run) => run[figure]),
    )
    // Whether a warning is right depends on the story.
    return figure === 'warnings' ? cell.replace(' WORSE', '') : cell
  })
}

console.log(`0.7.0 → the working tree, the mean of ${seeds} seeds. One figure: both gave the same.
failed: of 600 calls. load: the most of 100 calls in a row that one instance got.`)
for (const [name, story] of stories) {
  const rows: string[][] = []
  for (const perSecond of [30, 1]) {
    for (const balance of BALANCES) {
      const cells = (safeRollouts: boolean): Promise<string[]> =>
        cellsOf(story, { safeRollouts, balance, gapMs: 1_000 / perSecond })
      rows.push([`${perSecond}/s, ${balance}`, ...(await cells(true)), ...(await cells(false))])
    }
  }
  console.log(
    `\n${markdownTable([name, 'safeRollouts: failed', 'load', 'warnings', 'without: failed', 'load', 'warnings'], rows)}`,
  )
}
