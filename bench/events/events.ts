import type { SimNode } from '../../src/testing/index.ts'
import type { Figures, Stage } from './stage.ts'

/** Longer than `downPeriodMs` and `maxBackoffMs`, so that the repairs after an event count too. */
const AFTER_MS = 45_000
/** Long enough to show a lost node that stays up far beyond `downPeriodMs`. */
const OVERDUE_MS = 90_000
/** A rollout goes on after this time. An overloaded cluster then shows in the figures, and does not end the benchmark. */
const READY_WITHIN_MS = 300_000

type Verdict = 'trusted' | 'suspected' | 'down'
type Sides = readonly (readonly [observers: readonly SimNode[], others: readonly SimNode[]])[]

/** A condition: each observer has one of these verdicts about each of the others. */
const judged =
  (sides: Sides, ...verdicts: Verdict[]) =>
  (): boolean =>
    sides.every(([observers, others]) =>
      observers.every(({ tracker }) => {
        const known = new Map(tracker.nodes().map((node) => [node.id, node]))
        return others.every(({ id }) => {
          const node = known.get(id)
          if (node?.status !== 'up') return verdicts.includes('down')
          return verdicts.includes(node.suspicion === undefined ? 'trusted' : 'suspected')
        })
      }),
    )

const timeLoss = (stage: Stage, ms: number, sides: Sides): Promise<Figures> =>
  stage.time(ms, {
    avoided: judged(sides, 'suspected', 'down'),
    ...(ms >= AFTER_MS && { down: judged(sides, 'down') }),
  })

const timeReturn = (stage: Stage): Promise<Figures> =>
  stage.time(AFTER_MS, { back: judged([[stage.running, stage.running]], 'trusted') })

const timeReplacement = (stage: Stage, old: readonly SimNode[]): Promise<Figures> =>
  stage.time(AFTER_MS, {
    down: judged([[stage.running, old]], 'down'),
    back: judged([[stage.running, stage.running]], 'trusted'),
  })

function kill(stage: Stage, dead: readonly SimNode[]): Promise<Figures> {
  for (const node of dead) node.crash()
  return timeLoss(stage, AFTER_MS, [[stage.running, dead]])
}

/** One node hangs until it is down, and then returns. */
async function hang(stage: Stage): Promise<Figures> {
  const hung = stage.nodes.slice(-1)
  for (const node of hung) node.stall(AFTER_MS)
  stage.isOutOfReach = (_, node) => hung.includes(node)
  const loss = await timeLoss(stage, AFTER_MS, [[stage.nodes.slice(0, -1), hung]])
  stage.isOutOfReach = () => false
  return { ...loss, ...(await timeReturn(stage)) }
}

/** Every third node is cut off, with one of the seeds. A down is false if the split is shorter than `downPeriodMs`. */
async function split(stage: Stage, ms: number): Promise<Figures> {
  const far = stage.nodes.filter((_, index) => index % 3 === 2)
  const near = stage.nodes.filter((node) => !far.includes(node))
  stage.net.partition(near, far)
  stage.isOutOfReach = (observer, node) => ms >= AFTER_MS && far.includes(observer) !== far.includes(node)
  const loss = await timeLoss(stage, ms, [
    [near, far],
    [far, near],
  ])
  stage.net.heal()
  stage.isOutOfReach = () => false
  return { ...loss, ...(await timeReturn(stage)) }
}

/** Replaces all but the seeds, a quarter at a time. The old nodes stop when the new ones are ready. Times count from the last stop. */
async function rollout(stage: Stage): Promise<Figures> {
  const { net, nodes, withoutSeeds: old } = stage
  const quarter = Math.ceil(nodes.length / 4)
  for (let first = 0; first < old.length; first += quarter) {
    await net.run(5_000)
    const batch = old.slice(first, first + quarter)
    const ready: Promise<unknown>[] = []
    while (ready.length < batch.length) ready.push((await stage.start()).registry.whenReady())
    const limit = new Promise<void>((resolve) => void net.clock.setTimer(resolve, READY_WITHIN_MS))
    await net.settle(Promise.race([Promise.all(ready), limit]), 2 * READY_WITHIN_MS)
    for (const node of batch) void node.close()
  }
  return timeReplacement(stage, old)
}

/** The same on a fixed schedule. So it lasts as long in a slow cluster as in a fast one, and their messages can be compared. */
async function timedRollout(stage: Stage): Promise<Figures> {
  const { net, nodes, withoutSeeds: old } = stage
  const quarter = Math.ceil(nodes.length / 4)
  for (let first = 0; first < old.length; first += quarter) {
    if (first > 0) await net.run(15_000)
    const batch = old.slice(first, first + quarter)
    for (let count = batch.length; count > 0; count--) await stage.start()
    await net.run(20_000)
    for (const node of batch) void node.close()
  }
  return timeReplacement(stage, old)
}

/** A second set of workers starts, and then the first one stops within moments. Every eighth host is switched off before its goodbye. */
async function blueGreen(stage: Stage): Promise<Figures> {
  const { net, withoutSeeds: blue } = stage
  for (let count = blue.length; count > 0; count--) await stage.start()
  await net.run(5_000)
  await net.until(
    'all list all',
    READY_WITHIN_MS,
    judged([[stage.nodes, stage.nodes]], 'trusted', 'suspected'),
    500,
  )
  for (const [index, node] of blue.entries()) {
    if (index % 8 === 1) {
      net.isolate(node)
      node.crash()
    } else void node.close().then(() => net.isolate(node))
    await net.run(25)
  }
  return timeLoss(stage, OVERDUE_MS, [[stage.running, blue]])
}

/** Three more nodes reach the cluster only through a gateway, which then stops cleanly. */
async function stoppedGateway(stage: Stage): Promise<Figures> {
  const [near, gateways] = [stage.nodes.slice(0, -1), stage.nodes.slice(-1)]
  const site: SimNode[] = []
  while (site.length < 3) {
    site.push(await stage.start(gateways))
    stage.net.partition(site, near)
  }
  await stage.net.run(60_000)
  stage.isOutOfReach = (observer, node) => site.includes(observer) !== site.includes(node)
  for (const gateway of gateways) void gateway.close()
  return timeLoss(stage, OVERDUE_MS, [[near, site]])
}

async function losePackets(stage: Stage): Promise<Figures> {
  const { net, nodes } = stage
  net.setFaults(nodes, nodes, { loss: 0.3 })
  await net.run(60_000)
  net.setFaults(nodes, nodes, { loss: 0 })
  return timeReturn(stage)
}

export const EVENTS = {
  kill: (stage) => kill(stage, stage.nodes.slice(-1)),
  hang,
  // Two thirds of the nodes, with all seeds.
  kills: (stage) => kill(stage, stage.nodes.slice(0, Math.round((2 * stage.nodes.length) / 3))),
  rollout,
  'timed-rollout': timedRollout,
  'blue-green': blueGreen,
  gateway: stoppedGateway,
  'split-15s': (stage) => split(stage, 15_000),
  'split-25s': (stage) => split(stage, 25_000),
  'split-60s': (stage) => split(stage, 60_000),
  loss: losePackets,
} satisfies Record<string, (stage: Stage) => Promise<Figures>>
