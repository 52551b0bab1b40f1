import { play } from './play.ts'
import { simulatedStage } from './simulated-stage.ts'
import { tell, type Story } from './story.ts'

/** Simulates a story. If it breaks a promise, returns the seed and the shortest story found that breaks the same one. */
export async function failureOf(whole: Story): Promise<string | undefined> {
  let story = whole
  let broken = await play(story, simulatedStage(story))
  if (broken === undefined) return undefined
  for (let count = story.steps.length; count > 0; count = Math.floor(count / 2)) {
    for (let end = story.steps.length; end >= count; end -= count) {
      const shorter = { ...story, steps: story.steps.toSpliced(end - count, count) }
      const again = await play(shorter, simulatedStage(shorter))
      if (again?.promise === broken.promise) [story, broken] = [shorter, again]
    }
  }
  return `seed ${story.seed} breaks ${broken.message}\n${tell(story)}`
}
