import { createHash } from 'node:crypto'
import { BrokenPromise, Checker } from '../promises/checker.ts'
import { simulatedStage, type Code } from '../promises/simulated-stage.ts'
import { periodsOf, type Story } from '../promises/story.ts'
import { World } from '../promises/world.ts'
import { Observations, type Figures } from './figures.ts'

export interface Outcome {
  readonly figures: Figures
  /** The first promise that the day has broken. */
  readonly broken?: string | undefined
  /** A hash of all packets, with their times. */
  readonly packets: string
}

/** After many nodes have started, all wait longer for answers for so long. */
const START_MS = 40_000

/** Plays a day on a fixed schedule, so that all versions have the same time for their messages. */
export async function playDay(day: Story, code?: Code): Promise<Outcome> {
  const hash = createHash('sha1')
  const stage = simulatedStage(day, {
    code,
    onPacket({ from, to, kind, payload }, at) {
      hash.update(`${at} ${from} ${to} ${kind}`)
      if (payload !== undefined) hash.update(payload)
    },
  })
  let broken: string | undefined
  const world: World = new World(day, stage, (...report) => {
    observations.receive(...report)
    try {
      if (broken === undefined) checker.receive(...report)
    } catch (error) {
      if (!(error instanceof BrokenPromise)) throw error
      broken = error.message
    }
  })
  const [observations, checker] = [new Observations(world.truth), new Checker(world.truth, stage.slackMs)]
  const { downPeriodMs } = periodsOf(day.options[0]!)
  try {
    await world.startAll()
    await world.run(START_MS)
    await world.playSteps()
    await world.run(2 * Math.max(downPeriodMs, day.maxBackoffMs))
    observations.isQuiet = checker.forbidsSuspicion = true
    await world.run(2 * downPeriodMs)
    const difference = checker.difference()
    if (difference !== undefined) broken ??= new BrokenPromise('P5', stage.now(), difference).message
    const figures = {
      ...observations.figuresAt(stage.now()),
      failingDials: failingDials(world),
      messages: stage.messages(),
    }
    return { figures, broken, packets: hash.copy().digest('base64') }
  } finally {
    await stage.end()
  }
}

/** Spokes cannot dial each other, so their dials are meant to fail. */
function failingDials({ story, truth, hosts }: World): number {
  const reachable = truth.living.filter(({ host }) => story.reach === 'all to all' || host < story.hubs)
  return truth.living
    .flatMap(({ host }) => hosts[host]!.process.inside!.registry.diagnostics().dials)
    .filter(({ where, failures }) => failures > 0 && reachable.some(({ id }) => id === where)).length
}
