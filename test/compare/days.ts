import { drawDay } from '../promises/day.ts'
import { shorten } from '../promises/shorten.ts'
import { tell, type Story } from '../promises/story.ts'
import type { Figures } from './figures.ts'
import { worseFigures, type Figure } from './margins.ts'
import type { Version } from './versions.ts'

/** A day that looks worse is played so many times in all, with other random numbers in the nodes and the network. */
const PLAYS = 5

export interface DayOptions {
  readonly before: Version
  readonly after: Version
  readonly seeds: readonly number[]
  /** Most plays that may be spent to shorten one day. */
  readonly shortening: number
  readonly print: (line: string) => void
}

const round = (value: number) => Number(value.toFixed(value < 1 ? 2 : 1))
const change = (name: Figure, before: Figures, after: Figures) =>
  `${name} ${round(before[name])} → ${round(after[name])}`

function meanOf(all: readonly Figures[]): Figures {
  const mean = (name: Figure) => all.reduce((sum, figures) => sum + figures[name], 0) / all.length
  return Object.fromEntries(
    Object.keys(all[0]!).map((name) => [name, mean(name as Figure)]),
  ) as unknown as Figures
}

/** The figures that are worse in most plays of the day, and in their mean. */
async function confirm(day: Story, names: readonly Figure[], { before, after }: DayOptions) {
  const plays: [Figures, Figures][] = []
  const isPossible = (name: Figure) =>
    plays.filter((pair) => !worseFigures(day, ...pair).includes(name)).length < PLAYS / 2
  while (plays.length < PLAYS && names.some(isPossible)) {
    const again = { ...day, seed: day.seed + plays.length * 1e9 }
    plays.push([(await before.play(again)).figures, (await after.play(again)).figures])
  }
  const means = [meanOf(plays.map(([each]) => each)), meanOf(plays.map(([, each]) => each))] as const
  return {
    means,
    worse: worseFigures(day, ...means).filter((name) => names.includes(name) && isPossible(name)),
  }
}

/** Plays the same days on two versions. Returns true if all keep the promises, and none is clearly worse. */
export async function compareDays(options: DayOptions): Promise<boolean> {
  const { before, after, seeds, shortening, print } = options
  const counts = { broken: 0, brokenBefore: 0, worse: 0, identical: 0 }
  const once = { worse: 0, better: 0 }
  const all: [Figures[], Figures[]] = [[], []]
  const printShortened = async (day: Story, stillShows: (story: Story) => Promise<boolean>) => {
    if (shortening > 0) print(`${tell(await shorten(day, stillShows, shortening))}\n`)
  }
  for (const seed of seeds) {
    const day = drawDay(seed)
    const [old, now] = [await before.play(day), await after.play(day)]
    all[0].push(old.figures)
    all[1].push(now.figures)
    if (old.packets === now.packets) counts.identical++
    if (old.broken !== undefined) counts.brokenBefore++
    if (now.broken !== undefined) {
      const promise = now.broken.split(' ')[0]!
      counts.broken++
      print(`day ${seed} breaks ${now.broken}`)
      await printShortened(
        day,
        async (story) => (await after.play(story)).broken?.startsWith(`${promise} `) === true,
      )
    }
    if (worseFigures(day, now.figures, old.figures).length > 0) once.better++
    const names = worseFigures(day, old.figures, now.figures)
    if (names.length === 0) continue
    once.worse++
    const { means, worse } = await confirm(day, names, options)
    if (worse.length === 0) continue
    counts.worse++
    print(`day ${seed} is clearly worse: ${worse.map((name) => change(name, ...means)).join(', ')}`)
    await printShortened(day, async (story) =>
      worseFigures(story, (await before.play(story)).figures, (await after.play(story)).figures).includes(
        worse[0]!,
      ),
    )
  }
  const means = [meanOf(all[0]), meanOf(all[1])] as const
  print(
    `Mean of a day: ${(Object.keys(means[0]) as Figure[]).map((name) => change(name, ...means)).join(', ')}`,
  )
  print(`In their first play, ${once.worse} days had a worse figure, and ${once.better} a better one.`)
  print(
    counts.identical === seeds.length
      ? 'All packets were identical.'
      : `The packets differed on ${seeds.length - counts.identical} days.`,
  )
  print(
    `${seeds.length} days from ${seeds[0]}: ${counts.worse} clearly worse, ${counts.broken} broke a promise (before: ${counts.brokenBefore})`,
  )
  return counts.worse + counts.broken === 0
}
