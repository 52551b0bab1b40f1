import { play } from './play.ts'
import { simulatedStage } from './simulated-stage.ts'
import { tell, type Story } from './story.ts'

/** Leaves out steps for as long as the story still shows something. */
export async function shorten(
  whole: Story,
  stillShows: (story: Story) => Promise<boolean>,
  mostPlays = Infinity,
): Promise<Story> {
  let [story, plays] = [whole, 0]
  for (let count = story.steps.length; count > 0; count = Math.floor(count / 2)) {
    for (let end = story.steps.length; end >= count && plays++ < mostPlays; end -= count) {
      const shorter = { ...story, steps: story.steps.toSpliced(end - count, count) }
      if (await stillShows(shorter)) story = shorter
    }
  }
  return story
}

/** Simulates a story. If it breaks a promise, returns the seed and the shortest story found that breaks the same one. */
export async function failureOf(whole: Story): Promise<string | undefined> {
  const first = await play(whole, simulatedStage(whole))
  if (first === undefined) return undefined
  let broken = first
  const story = await shorten(whole, async (shorter) => {
    const again = await play(shorter, simulatedStage(shorter))
    if (again?.promise === first.promise) broken = again
    return broken === again
  })
  return `seed ${story.seed} breaks ${broken.message}\n${tell(story)}`
}
