import { createHash } from 'node:crypto'
import { BrokenPromise, Checker } from '../promises/checker.ts'
import { simulatedStage, type Code } from '../promises/simulated-stage.ts'
import { periodsOf, type Story } from '../promises/story.ts'
import type { Life } from '../promises/truth.ts'
import { World, type Stage } from '../promises/world.ts'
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
  const meanReadyMs = timeUntilReady(stage)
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
    const difference = checker.difference() ?? endlessWait(world)
    if (difference !== undefined) broken ??= new BrokenPromise('P5', stage.now(), difference).message
    const figures = {
      ...observations.figuresAt(stage.now()),
      failingDials: failingDials(world),
      messages: stage.messages(),
      ready: meanReadyMs(downPeriodMs) / 1_000,
    }
    return { figures, broken, packets: hash.copy().digest('base64') }
  } finally {
    await stage.end()
  }
}

/** Times `whenReady` in each process that joins the running cluster. One that is never ready waits until its end. */
function timeUntilReady(stage: Stage): (mostMs: number) => number {
  const waits: { life: Life; from: number; to: number }[] = []
  const [start, firstAt] = [stage.start.bind(stage), stage.now()]
  stage.start = async (life, ...rest) => {
    const process = await start(life, ...rest)
    const wait = { life, from: stage.now(), to: Infinity }
    if (wait.from - firstAt < START_MS) return process
    waits.push(wait)
    void process.inside!.registry.whenReady().then(() => (wait.to = stage.now()))
    return process
  }
  const msOf = ({ life, from, to: readyAt }: (typeof waits)[number]) => {
    const to = Math.min(readyAt, life.diedAt, stage.now())
    return to - from - life.pausedMs({ from, to })
  }
  return (mostMs) =>
    waits.reduce((sum, wait) => sum + Math.min(msOf(wait), mostMs), 0) / Math.max(1, waits.length)
}

/** After the quiet time, no node may still wait for another one to come up. */
function endlessWait({ truth, hosts }: World): string | undefined {
  for (const { host, name } of truth.living) {
    const { nodes } = hosts[host]!.process.inside!.registry.tracker.diagnostics()
    const awaited = nodes.find(({ status }) => status === 'joining')
    if (awaited !== undefined) return `${name} still counts ${awaited.id} as joining`
  }
  return undefined
}

/** Spokes cannot dial each other, so their dials are meant to fail. */
function failingDials({ story, truth, hosts }: World): number {
  const reachable = truth.living.filter(({ host }) => story.reach === 'all to all' || host < story.hubs)
  return truth.living
    .flatMap(({ host }) => hosts[host]!.process.inside!.registry.diagnostics().dials)
    .filter(({ where, failures }) => failures > 0 && reachable.some(({ id }) => id === where)).length
}
