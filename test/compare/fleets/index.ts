import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { drawFleet, type Fleet } from './fleet.ts'
import { complaintsAbout, hasRoom, isClearlyWorse, MAX_BUSY, type Shares } from './judge.ts'
import { play, type Testing } from './play.ts'

/** Luck can decide one day, because each failed test doubles a pause. So a fleet that looks worse is judged by so many. */
const DAYS_IF_WORSE = 8

interface Comparison {
  readonly fleet: Fleet
  readonly now: Shares
  readonly released: Shares
  readonly complaints: readonly string[]
}

/**
 * Plays random fleets with and without `safeRollouts`, on two built packages. Prints each fleet that is clearly worse, and a
 * summary. Returns true if there is none.
 */
export async function compareFleets(options: {
  before: string
  after: string
  seeds: readonly number[]
}): Promise<boolean> {
  const [before, after] = [await load(options.before), await load(options.after)]
  const all: Comparison[] = []
  for (const fleet of options.seeds.map(drawFleet)) {
    let comparison = await compare(before, after, fleet, 1)
    if (comparison.complaints.length > 0) comparison = await compare(before, after, fleet, DAYS_IF_WORSE)
    all.push(comparison)
    const { complaints, now, released } = comparison
    if (complaints.length > 0)
      print(
        `fleet ${fleet.seed} is ${complaints.join(', and ')}: ${describe(now, released)}\n  ${JSON.stringify(fleet)}`,
      )
  }
  const worse = all.filter(({ complaints }) => complaints.length > 0).length
  summarize(
    `have working servers that are at most ${percent(MAX_BUSY)} busy`,
    all.filter(({ fleet }) => hasRoom(fleet)),
  )
  summarize(
    'are fuller, and are not judged',
    all.filter(({ fleet }) => !hasRoom(fleet)),
  )
  print(`${worse} of ${all.length} fleets are clearly worse than they may be.`)
  return worse === 0
}

const print = (text: string): void => void process.stdout.write(`${text}\n`)

const load = (folder: string): Promise<Testing> =>
  import(pathToFileURL(join(folder, 'dist/testing/index.js')).href)

async function compare(before: Testing, after: Testing, fleet: Fleet, days: number): Promise<Comparison> {
  const [released, now] = [await sharesOf(before, fleet, days), await sharesOf(after, fleet, days)]
  return { fleet, now, released, complaints: complaintsAbout(fleet, now, released) }
}

async function sharesOf(testing: Testing, fleet: Fleet, days: number): Promise<Shares> {
  const all: Shares[] = []
  for (let day = 1; day <= days; day++)
    all.push({ plain: await play(testing, fleet, false, day), safe: await play(testing, fleet, true, day) })
  return meanOf(all)
}

function meanOf(all: readonly Shares[]): Shares {
  const mean = (option: keyof Shares): number =>
    all.reduce((sum, shares) => sum + shares[option], 0) / all.length
  return { plain: mean('plain'), safe: mean('safe') }
}

function summarize(title: string, all: readonly Comparison[]): void {
  if (all.length === 0) return
  const count = (own: (each: Comparison) => number, other: (each: Comparison) => number): string => {
    const countWorse = (a: typeof own, b: typeof own): number =>
      all.filter((each) => isClearlyWorse(a(each), b(each))).length
    return `${countWorse(other, own)} clearly better and ${countWorse(own, other)} clearly worse`
  }
  const safe = ({ now }: Comparison): number => now.safe
  print(`${all.length} fleets ${title}.
  On average, ${describe(meanOf(all.map(({ now }) => now)), meanOf(all.map(({ released }) => released)))}.
  With the option, before any allowance: ${count(safe, ({ now }) => now.plain)} than without it, ${count(safe, ({ released }) => released.safe)} than on the release.`)
}

const percent = (share: number): string => `${Number((100 * share).toFixed(1))} %`

const describe = (now: Shares, released: Shares): string =>
  `${percent(now.plain)} of the calls fail without the option, and ${percent(now.safe)} with it (the release: ${percent(released.plain)} and ${percent(released.safe)})`
