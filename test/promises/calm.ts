import { BrokenPromise, type Checker } from './checker.ts'
import { seedsOf } from './layout.ts'
import type { Action, Story } from './story.ts'
import type { Counts } from './traffic.ts'
import { GOSSIP_MS, type Life, type Truth } from './truth.ts'
import type { Process } from './world.ts'

// The promises about a cluster that has no fault any more.

export interface World {
  readonly story: Story
  readonly truth: Truth
  readonly checker: Checker
  readonly hosts: readonly { readonly life: Life; readonly process: Process }[]
  now(): number
  run(ms: number): Promise<void>
  act(action: Action): Promise<void>
}

/** For the links and a few hops. */
export const NETWORK_MS = 100

export const living = ({ hosts }: World) => hosts.filter(({ life }) => life.diedAt === Infinity)

/** The load of a node falls within 32 probe periods, and within 40 s after many nodes have started. */
export const calmDown = (world: World) =>
  world.run(Math.max(40_000, 32 * world.truth.longest('probePeriodMs')))

/** P7: after an overload, each node returns to the traffic of an idle one. */
export async function checkIdleTraffic(world: World): Promise<void> {
  await calmDown(world)
  const { truth, story } = world
  const spanMs = truth.longest('downPeriodMs')
  const shortestMs = Math.min(...truth.living.map(({ periods }) => periods.downPeriodMs))
  // A node that would purge another one between two of its heartbeats has to ask for beats all the time.
  const promiseMs =
    Math.max(...truth.living.map(({ periods }) => periods.heartbeatMs)) * Math.max(1, story.size / 8)
  const mustAsk = truth.living.some(
    ({ periods }) =>
      periods.permdownPeriodMs < 1.5 * Math.min(promiseMs, truth.longest('permdownPeriodMs') / 4),
  )
  const before = living(world).map(({ process }) => ({ ...process.inside!.traffic.counts }))
  await world.run(spanMs)
  // Either end of a watched link may send its probes, so only their sum is bounded.
  const probes = { sent: 0, most: 0 }
  for (const [index, { life, process }] of living(world).entries()) {
    const { registry, traffic } = process.inside!
    const { probePeriodMs, syncPeriodMs, heartbeatMs } = life.periods
    const sent = (kind: keyof Counts) => traffic.counts[kind] - before[index]![kind]
    const { nodes, awareness } = registry.diagnostics()
    const neighbours = nodes.filter(({ neighbour }) => neighbour).length
    const every = (ms: number) => Math.ceil(spanMs / ms)
    probes.sent += sent('probes')
    probes.most += every(0.7 * probePeriodMs) + neighbours * every((0.7 * shortestMs) / 4)
    const idle = {
      // Behind firewalls, the few forwarders can miss a node. It then asks once, and the later heartbeats take every path.
      hints: mustAsk ? Infinity : Number(story.reach !== 'all to all'),
      beats: mustAsk ? Infinity : every(heartbeatMs) + 1,
      syncs: every(0.9 * syncPeriodMs) + 1 + sent('connections'),
      // Dead nodes and firewalls are dialled at the longest back-off, and firewalls are checked once in a down period.
      dials: truth.lives.size * (every(story.maxBackoffMs / 2) + every(life.periods.downPeriodMs)),
    }
    for (const [kind, most] of Object.entries(idle) as [keyof Counts, number][])
      if (sent(kind) > most)
        throw new BrokenPromise(
          'P7',
          world.now(),
          `${life.name} still sends ${sent(kind)} ${kind}, not ${most}`,
        )
    if (awareness > 0) throw new BrokenPromise('P7', world.now(), `${life.name} still counts as slow`)
  }
  if (probes.sent > probes.most)
    throw new BrokenPromise(
      'P7',
      world.now(),
      `the nodes still send ${probes.sent} probes, not ${probes.most}`,
    )
}

/** P8: a write, a lost beat, a kill and a hang show within the times of `docs/failures.md`. */
export async function checkFreshness(world: World): Promise<void> {
  await calmDown(world)
  const { story, truth, checker, hosts } = world
  const isFullMesh = story.size <= 8 && story.reach === 'all to all'
  const silentMs = truth.longest('downPeriodMs') + truth.longest('broadcastPeriodMs')
  const within = async (ms: number, what: string, holds: (observer: (typeof hosts)[number]) => boolean) => {
    await world.run(ms + NETWORK_MS)
    const late = living(world).find((observer) => !holds(observer))
    if (late !== undefined)
      throw new BrokenPromise('P8', world.now(), `${late.life.name} has not seen ${what} within ${ms} ms`)
  }
  const last = story.size - 1
  const { life, process } = hosts[last]!
  const { flush, flushIntervalMs, broadcastPeriodMs } = life.periods
  const sentMs = flush === 'eager' ? flushIntervalMs : broadcastPeriodMs
  const hasWrite = (observer: { life: Life }) => checker.lists(observer.life, life.service)

  await world.act({ do: 'write', host: last })
  await within(sentMs + (isFullMesh ? 0 : 2 * GOSSIP_MS), 'a write', hasWrite)

  hosts[0]!.process.inside!.traffic.losesBeatOf = process.inside!.registry.tracker.id
  await world.act({ do: 'write', host: last })
  await within(sentMs + 5 * broadcastPeriodMs + (isFullMesh ? 0 : 2 * GOSSIP_MS), 'a lost beat', hasWrite)

  await world.act({ do: 'kill', host: last })
  await within(story.reach === 'all to all' ? 500 : silentMs, 'a kill', (observer) => !hasWrite(observer))
  if (story.size < 4) return
  // The repairs after the kill must be over.
  await world.run(2 * silentMs)

  if (story.reach === 'chain of sites') {
    const gateway = hosts.findLastIndex((_, host) => seedsOf(story, host).includes(0))
    const beyond = living(world).filter((each) => each.life.host > gateway)
    hosts[gateway]!.life.diedAt = world.now()
    await hosts[gateway]!.process.close()
    await within(
      silentMs,
      'the silence behind a gateway that has left',
      (observer) =>
        observer.life.host > gateway ||
        beyond.every((each) => !checker.lists(observer.life, each.life.service)),
    )
    return
  }

  const hung = hosts[last - 1]!
  await world.act({ do: 'pause', host: last - 1, ms: 4 * silentMs })
  const hungAt = world.now()
  const avoidedMs = Math.max(
    ...truth.living.map(({ periods }) => periods.probePeriodMs + 3 * periods.probeTimeoutMs),
  )
  const { id } = hung.process.inside!.registry.tracker
  const isAvoided = ({ process: { inside } }: typeof hung) =>
    !inside!.registry.nodes().some((node) => node.id === id && node.status === 'up' && !node.suspicion)
  const isFirstToAvoid = (observer: typeof hung) => observer !== hung && isAvoided(observer)
  await within(avoidedMs, 'a hang', (observer) =>
    isFullMesh ? observer === hung || isAvoided(observer) : living(world).some(isFirstToAvoid),
  )
  await within(
    Math.max(0, hungAt + silentMs - world.now()),
    'a silent node go down',
    (observer) => observer === hung || !checker.lists(observer.life, hung.life.service),
  )
}
