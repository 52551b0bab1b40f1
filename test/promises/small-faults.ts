import { calmDown, living, NETWORK_MS, type World } from './calm.ts'
import { BrokenPromise } from './checker.ts'
import { GOSSIP_MS, type Life } from './truth.ts'

// The promises about a healthy cluster with one small fault.

/** P9: no living node is suspected in a healthy cluster, nor while one link is broken that the cluster can do without. */
export async function checkTrust(world: World): Promise<void> {
  const { checker, truth } = world
  await calmDown(world)
  checker.forbidsSuspicion = true
  const downMs = truth.longest('downPeriodMs')
  await world.run(downMs)
  const link = spareLink(world)
  if (link !== undefined) {
    await world.act({ do: 'split', side: [link[0].host], peer: link[1].host, ms: 2 * downMs })
    await world.run(2 * downMs + checker.settlingMs)
  }
  checker.forbidsSuspicion = false
}

/** Two neighbours that also reach each other through other nodes. */
function spareLink(world: World): [Life, Life] | undefined {
  const lives = living(world).map(({ life }) => life)
  const neighboursOf = (life: Life) => lives.filter((other) => life.wasConnected(other, world.now()))
  const hasDetour = ([from, to]: [Life, Life]) => {
    const reached = new Set([from, ...neighboursOf(from).filter((life) => life !== to)])
    for (const life of reached) if (life !== from) for (const next of neighboursOf(life)) reached.add(next)
    return reached.has(to)
  }
  const links = lives.flatMap((life) => neighboursOf(life).map((other): [Life, Life] => [life, other]))
  const spare = links.filter(hasDetour)
  // A link without a common neighbour needs every stage of the search.
  const isLong = ([a, b]: [Life, Life]) => !neighboursOf(a).some((life) => neighboursOf(b).includes(life))
  return spare.find(isLong) ?? spare[world.story.seed % spare.length]
}

/** Between two jobs, a process runs for so long. */
const AWAKE_MS = 5
const JOBS = 8

/** P8: a reader or a writer that runs one blocking job after the other delays a change by at most two jobs. */
export async function checkJobs(world: World): Promise<void> {
  const { story, checker, hosts } = world
  const { of, ms: jobMs, bytes } = story.jobs!
  await calmDown(world)
  const [writer, reader] = [hosts[0]!, hosts.at(-1)!]
  const { flush, flushIntervalMs, broadcastPeriodMs } = writer.life.periods
  const sentMs = flush === 'eager' ? flushIntervalMs : broadcastPeriodMs
  const isDirect = writer.life.wasConnected(reader.life, world.now())
  // The gateway of a large site can leave out the next one in several rounds of gossip.
  const rounds = isDirect ? 0 : story.reach === 'chain of sites' && story.size > 24 ? 6 : 2
  const boundMs = 2 * (jobMs + AWAKE_MS) + sentMs + rounds * GOSSIP_MS + NETWORK_MS
  /** The writes that the reader has not shown yet. It may skip some, because each replaces the one before. */
  const unseen: { service: string; at: number }[] = []
  const write = async () => {
    await world.act({ do: 'write', host: writer.life.host, bytes })
    if (unseen.at(-1)?.service !== writer.life.service)
      unseen.push({ service: writer.life.service, at: world.now() })
  }
  const run = async (ms: number) => {
    await world.run(ms)
    unseen.splice(0, unseen.findLastIndex(({ service }) => checker.lists(reader.life, service)) + 1)
  }
  for (let job = -2; job < JOBS; job++) {
    if (job >= 0)
      await world.act({ do: 'pause', host: (of === 'reader' ? reader : writer).life.host, ms: jobMs })
    for (let part = 0; part < 4; part++) {
      await run(jobMs / 4)
      if (of === 'reader') await write()
    }
    await run(AWAKE_MS / 2)
    if (of === 'writer') await write()
    await run(AWAKE_MS / 2)
    const waitedMs = world.now() - (unseen[0]?.at ?? Infinity)
    if (waitedMs > boundMs) {
      const text = `${reader.life.name} has not seen a write for ${Math.round(waitedMs)} ms, while the ${of} runs jobs of ${jobMs} ms`
      throw new BrokenPromise('P8', world.now(), text)
    }
  }
  await world.run(checker.settlingMs)
}
