import type { createFetch } from '../../../src/calls/http/index.ts'
import * as present from '../../../src/testing/index.ts'
import { pickingClient, realClient, TIMEOUT_MS, type Reply } from './clients.ts'
import { CALLS_PER_PAGE, type Request } from './faults.ts'
import { capacitiesOf, demandOf, faultsOf, type Fleet } from './fleet.ts'
import { CALLS_PER_SECOND, Server } from './server.ts'

/** `rollcall/testing` and `rollcall/fetch` of the code that plays. */
export interface Code extends Pick<typeof present, 'cluster' | 'simulate' | 'serveInMemory'> {
  readonly createFetch: typeof createFetch
}

/** The servers work for this time before the faults begin. */
const WARM_UP_MS = 3_000
export const DAY_MS = 60_000
const POLL_MS = 1_500
/** An error takes no capacity. */
const ERROR_MS = 5
const USERS = 500

/** What a call has, whichever server gets it. */
interface Call extends Pick<Request, 'isOfBigUser' | 'step'> {
  readonly key: string
  readonly size: number
  readonly caller: number
  /** One for each fault. */
  readonly chances: readonly number[]
}

const ignore = (): void => undefined
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

/** Returns the share of the calls that failed. On one day, a fleet gets the same visits at the same times, whatever code plays it. */
export async function play(
  code: Code,
  fleet: Fleet,
  safeRollouts: boolean | undefined,
  day: number,
): Promise<number> {
  const { seed, old, balance } = fleet
  // Without safe rollouts, no call leaves a broken version. So both releases must use the same ones, and with `hash` that is
  // the default only from 0.12.0 on.
  const lookup = {
    balance,
    ...(balance === 'hash' && safeRollouts === false && { versions: 'all' as const }),
  }
  const faults = faultsOf(fleet)
  const habits = faults.map(({ client }) => client)
  const bigShare = faults.find(({ hasBigUser }) => hasBigUser)?.share ?? 0
  const steps = faults.some(({ hasPages }) => hasPages) ? [...Array(CALLS_PER_PAGE).keys()] : [undefined]
  const visitsPerSecond = (CALLS_PER_SECOND * demandOf(fleet)) / steps.length
  const servers = capacitiesOf(fleet).map((capacity) => new Server(capacity || 1, fleet.sheds))
  const random = new present.SeededRandom(`calls ${seed} ${day}`)
  const exponential = (): number => -Math.log(1 - random.next())
  const counts = { calls: 0, failed: 0 }
  /** The calls that have not ended, by their paths. */
  const running = new Map<string, Call & Pick<Request, 'at'>>()
  const visits: Promise<unknown>[] = []
  let sent = 0

  await code.simulate({ seed, record: [], logLimit: 1, delayMs: [0, 0] }, async (net) => {
    const { clock } = net
    const nodes = await code.cluster(fleet.callers, { net, safeRollouts, logger })
    const registries = nodes.map(({ registry }) => registry)
    for (const server of servers.keys()) {
      const service = { name: 'Web', version: server < old ? '1.0.0' : '1.0.1', metadata: { server } }
      const handler = ({ url }: globalThis.Request): Promise<Response> =>
        new Promise((resolve) => {
          const { ms, status } = reach(server, url.slice(url.lastIndexOf('/')))
          if (ms < Infinity) clock.setTimer(() => resolve(new Response(null, { status })), ms)
        })
      code.serveInMemory(registries[0]!, service, handler)
    }
    await net.until('all callers know the servers', 30_000, () =>
      registries.every((registry) => registry.services().length === servers.length),
    )
    const clients = registries.map((registry) => {
      const setup = { registry, clock, lookup, habits, reach }
      const picks = habits.includes('reports only errors')
      return picks ? pickingClient(setup) : realClient(code.createFetch, setup)
    })
    const faultsAt = clock.now() + WARM_UP_MS

    function visit(): void {
      if (clock.now() - faultsAt < DAY_MS) clock.setTimer(visit, (1_000 * exponential()) / visitsPerSecond)
      const [isOfBigUser, user] = [random.chance(bigShare), random.uint32() % USERS]
      const key = isOfBigUser ? 'big user' : `user ${user}`
      const [first, ...others] = steps.map((step): Call => {
        const [size, caller] = [exponential(), random.pick([...clients.keys()])]
        return { key, isOfBigUser, step, size, caller, chances: faults.map(() => random.next()) }
      })
      visits.push(send(first!).then(() => Promise.all(others.map(send))))
    }

    async function send(call: Call): Promise<void> {
      const [at, path] = [clock.now() - faultsAt, `/${sent++}`]
      const leaves = faults.map((fault, place) => at >= 0 && fault.leavesAfter?.(call.chances[place]!, fault))
      const key = balance === 'hash' ? call.key : undefined
      running.set(path, { ...call, at })
      const end = await clients[call.caller]!({ path, key, leavesMs: leaves.find(Boolean) || Infinity })
      running.delete(path)
      if (at >= 0) counts.calls++
      if (at >= 0 && end !== 200 && end !== 'left') counts.failed++
    }

    function reach(server: number, path: string): Reply {
      const { at, isOfBigUser, step, size, chances } = running.get(path)!
      const answers = faults.flatMap((fault, place) => {
        const request = { at, server, isNew: server >= old, isOfBigUser, step, chance: chances[place]! }
        return (at >= 0 && fault.answer?.(request, fault)) || []
      })
      // A broken server answers no long poll either.
      const answer = answers.find((each) => each !== 'poll') ?? answers[0]
      const workMs = answer ? undefined : servers[server]?.serve(clock.now(), size)
      return {
        ms: answer === 'hang' ? Infinity : answer === 'poll' ? POLL_MS : (workMs ?? ERROR_MS),
        status: typeof answer === 'number' ? answer : !answer && workMs === undefined ? 503 : 200,
      }
    }

    visit()
    await net.run(WARM_UP_MS + DAY_MS + TIMEOUT_MS)
    await net.settle(Promise.all(visits))
  })
  return counts.failed / counts.calls
}
