import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { drawFleet, type Fleet } from './fleet.ts'
import { complaintsAbout, hasRoom, isClearlyWorse, MAX_BUSY, type Shares } from './judge.ts'
import { play, type Code } from './play.ts'

/** Luck can decide one day, because each failed test doubles a pause. So a fleet that looks worse is judged by so many. */
const DAYS_IF_WORSE = 8

interface Comparison {
  readonly fleet: Fleet
  readonly now: Shares
  readonly released: Shares
  readonly complaints: readonly string[]
}

/**
 * Plays random fleets on two built packages. Prints each fleet that is clearly worse, and a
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
    const compare = async (days: number): Promise<Comparison> => {
      const released = await sharesOf(before, fleet, days)
      const now = await sharesOf(after, fleet, days)
      return { fleet, now, released, complaints: complaintsAbout(fleet, now, released) }
    }
    let comparison = await compare(1)
    if (comparison.complaints.length > 0) comparison = await compare(DAYS_IF_WORSE)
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
  summarize('were played', all)
  print(`${worse} of ${all.length} fleets are clearly worse than they may be.`)
  return worse === 0
}

const print = (text: string): void => void process.stdout.write(`${text}\n`)

async function load(folder: string): Promise<Code> {
  const entry = (name: string) => import(pathToFileURL(join(folder, 'dist', name, 'index.js')).href)
  return { ...(await entry('testing')), ...(await entry('fetch')) } as Code
}

const meanOf = (shares: readonly number[]): number =>
  shares.reduce((sum, share) => sum + share, 0) / shares.length

async function sharesOf(code: Code, fleet: Fleet, days: number): Promise<Shares> {
  async function shareWith(safeRollouts: boolean | undefined): Promise<number> {
    const shares: number[] = []
    for (let day = 1; day <= days; day++) shares.push(await play(code, fleet, safeRollouts, day))
    return meanOf(shares)
  }
  return { safe: await shareWith(undefined), plain: await shareWith(false) }
}

function summarize(title: string, all: readonly Comparison[]): void {
  if (all.length === 0) return
  const mean = (side: 'now' | 'released'): Shares => ({
    plain: meanOf(all.map((each) => each[side].plain)),
    safe: meanOf(all.map((each) => each[side].safe)),
  })
  const better = all.filter(({ now, released }) => isClearlyWorse(released.safe, now.safe)).length
  const worse = all.filter(({ now, released }) => isClearlyWorse(now.safe, released.safe)).length
  print(`${all.length} fleets ${title}.
  On average, ${describe(mean('now'), mean('released'))}.
  ${better} are clearly better than on the release, and ${worse} clearly worse.`)
}

const percent = (share: number): string => `${Number((100 * share).toFixed(2))} %`

function describe(now: Shares, released: Shares): string {
  const usual = `${percent(now.safe)} of the calls fail (the release: ${percent(released.safe)})`
  return `${usual}, and ${percent(now.plain)} with safeRollouts: false (the release: ${percent(released.plain)})`
}
