import { kindOf } from '../../src/wire/gossip.ts'
import { heartbeatPeriods } from '../../src/tracker/options.ts'
import { calmDown, living, NETWORK_MS, type World } from './calm.ts'
import { BrokenPromise } from './checker.ts'
import type { Life } from './truth.ts'

/** A node with more neighbours is a hub. */
const MOST_NEIGHBOURS = 24
const HINTS_OF_A_NEIGHBOUR = 6

/** Whether a node is a hub, or the only way between others. */
function isDependedOn(node: Life, world: World): boolean {
  const others = living(world)
    .map(({ life }) => life)
    .filter((life) => life !== node)
  const neighboursOf = (life: Life) => others.filter((other) => life.wasConnected(other, world.now()))
  const reached = new Set(others.slice(0, 1))
  for (const life of reached) for (const next of neighboursOf(life)) reached.add(next)
  return reached.size < others.length || neighboursOf(node).length > MOST_NEIGHBOURS
}

/** P10: after one failure in a healthy cluster, only the neighbours of the failed node send anything. */
export async function checkOneFailure(world: World): Promise<void> {
  const { story, truth, checker, hosts } = world
  const failure = story.failure!
  await calmDown(world)
  // The heartbeats after the start become as rare as they can.
  await world.run(checker.settlingMs)
  const failed = hosts[failure.host]!
  const { id } = failed.process.inside!.registry.tracker
  const mayCallRoll = isDependedOn(failed.life, world)
  const others = living(world).filter((each) => each !== failed)
  const records = others.map(({ process }) => process.inside!.traffic.record())
  const own = failed.process.inside!.traffic.record()
  const spanMs = ('ms' in failure ? failure.ms : 0) + 2 * truth.longest('downPeriodMs')
  await world.act(failure)
  await world.run(spanMs)
  if (mayCallRoll) return
  const allHints = records.flatMap(({ hints }) => hints)
  const firstAt = Math.min(...allHints.filter((hint) => hint.node === id).map(({ at }) => at))
  for (const [index, { life, process }] of others.entries()) {
    const ownId = process.inside!.registry.tracker.id
    const { beats, neighbours, ...record } = records[index]!
    const heartbeatMs = heartbeatPeriods(life.periods, story.size - 1) * life.periods.broadcastPeriodMs
    // Any node asks for a heartbeat that it has missed. Behind firewalls, that also happens to those of healthy nodes.
    // It also asks for the failed node if the neighbours have sent no hint by then, which happens with a short down period.
    const mayAskFor = ({ node, at }: { node: string; at: number }) =>
      node === id
        ? 2 * heartbeatMs <= life.periods.downPeriodMs || (!neighbours.has(id) && at < firstAt + NETWORK_MS)
        : story.reach !== 'all to all'
    const hints = record.hints.filter(
      (hint) => hint.kind !== 'hint' || kindOf(hint) !== 'late' || !mayAskFor(hint),
    )
    const broken = (text: string) => new BrokenPromise('P10', world.now(), `${life.name} ${text}`)
    if (hints.some(({ kind }) => kind === 'beatRequest')) throw broken('calls all nodes')
    if (hints.some((hint) => hint.node !== id)) throw broken('sends a hint about a healthy node')
    // A hub first dials the other node with its address, and passes on no mark meanwhile. So those behind the hub challenge it.
    const isChallenged =
      story.reach === 'equal addresses' && hints.some(({ challenge }) => challenge !== undefined)
    const most = neighbours.has(id) ? HINTS_OF_A_NEIGHBOUR : Number(isChallenged)
    if (hints.length > most) throw broken(`sends ${hints.length} hints, not ${most}`)
    // A paused node has missed heartbeats, and may ask for them when it wakes up.
    const asked = [...allHints, ...own.hints].filter((hint) => hint.node === ownId).length
    // After a request, a node with frequent heartbeats sends some early ones, at doubling distances.
    const requested =
      own.hints.filter(({ kind }) => kind === 'beatRequest').length *
      (1 + Math.floor(Math.log2(heartbeatMs / life.periods.broadcastPeriodMs)))
    const idle = Math.ceil(spanMs / heartbeatMs) + 1 + asked + requested
    if (beats > idle) throw broken(`sends ${beats} beats, not ${idle}`)
  }
}
