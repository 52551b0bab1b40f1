import { brokenPromises, differences } from './judge.ts'
import { play } from './play.ts'
import { drawStory } from './story.ts'

/** A story waits most of its time. */
const AT_ONCE = 3

/**
 * Plays random stops on two built packages. Prints each story that breaks a promise on `after`, or is worse there, and a
 * summary. Returns true if there is none.
 */
export async function compareStops(options: {
  before: string
  after: string
  seeds: readonly number[]
  print: (line: string) => void
}): Promise<boolean> {
  const { before, after, seeds, print } = options
  const stories = seeds.map(drawStory).values()
  const counts = { broken: 0, worse: 0, brokenBefore: 0 }
  async function playNext(): Promise<void> {
    for (const story of stories) {
      const [released, now] = [await play(story, before), await play(story, after)]
      const [brokenBefore, broken] = [brokenPromises(story, released), brokenPromises(story, now)]
      const worse = [
        ...broken.filter((each) => !brokenBefore.includes(each)),
        ...(brokenBefore.length === 0 ? differences(story, released, now) : []),
      ]
      counts.brokenBefore += Number(brokenBefore.length > 0)
      counts.broken += Number(broken.length > 0)
      counts.worse += Number(worse.length > 0)
      if (broken.length > 0) print(`stop ${story.seed} breaks ${broken.join('; ')}`)
      if (worse.length > 0) print(`stop ${story.seed} is worse: ${worse.join('; ')}`)
      if (broken.length + worse.length > 0) print(`  ${JSON.stringify(story)}\n  ${JSON.stringify(now)}`)
    }
  }
  await Promise.all(Array.from({ length: AT_ONCE }, playNext))
  print(
    `Of ${seeds.length} stops, ${counts.broken} break a promise (the release: ${counts.brokenBefore}), and ${counts.worse} are worse.`,
  )
  return counts.broken + counts.worse === 0
}
