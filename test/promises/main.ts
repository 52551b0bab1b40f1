import { parseArgs } from 'node:util'
import { play } from './play.ts'
import { REAL, realStage } from './real-stage.ts'
import { failureOf } from './shorten.ts'
import { drawAgesStory, drawHealthyStory, drawLargeStory, drawStory, tell } from './story.ts'

// Plays new seeds for `--minutes`, or `--count` seeds from `--seed` on. `--real` uses processes in network namespaces.
// That needs root. For each broken promise, it prints the seed and the shortest story that breaks it.
const { values } = parseArgs({
  options: {
    minutes: { type: 'string' },
    seed: { type: 'string' },
    count: { type: 'string', default: '1' },
    real: { type: 'boolean' },
  },
})
const first = Number(values.seed ?? Math.floor(Math.random() * 1e9))
const minutes = Number(values.minutes ?? (values.seed === undefined ? 1 : 0))
const count = Number(values.count)
if (Number.isNaN(first + minutes + count)) throw new Error('--seed, --count and --minutes must be numbers')

async function realFailureOf(seed: number): Promise<string | undefined> {
  const story = drawStory(seed, REAL)
  const broken = await play(story, await realStage(story))
  return broken && `seed ${seed} breaks ${broken.message}\n${tell(story)}`
}

const simulatedFailureOf = async (seed: number): Promise<string | undefined> =>
  (await failureOf(drawStory(seed))) ??
  (seed % 3 === 0 ? await failureOf(drawHealthyStory(seed)) : undefined) ??
  (seed % 4 === 0 ? await failureOf(drawAgesStory(seed)) : undefined) ??
  (seed % 5 === 0 ? failureOf(drawLargeStory(seed)) : undefined)

let [seed, failures] = [first, 0]
do {
  const failure = await (values.real === true ? realFailureOf(seed) : simulatedFailureOf(seed))
  if (failure !== undefined) process.stdout.write(`${++failures}. ${failure}\n`)
  seed++
} while (seed < first + count || performance.now() < minutes * 60_000)
process.stdout.write(`${seed - first} seeds from ${first}: ${failures} broke a promise\n`)
process.exitCode = failures > 0 ? 1 : 0
