import type { ServicePick } from '../../../src/index.ts'
import * as present from '../../../src/testing/index.ts'
import { CALLS_PER_PAGE, type Fault, type Request } from './faults.ts'
import { capacitiesOf, demandOf, faultsOf, type Fleet } from './fleet.ts'
import { CALLS_PER_SECOND, Server } from './server.ts'

/** `rollcall/testing` of the code that plays. */
export type Testing = Pick<typeof present, 'cluster' | 'simulate'>

/** The servers work for this time before the faults begin. */
const WARM_UP_MS = 3_000
export const DAY_MS = 60_000
export const TIMEOUT_MS = 2_000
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
  testing: Testing,
  fleet: Fleet,
  safeRollouts: boolean,
  day: number,
): Promise<number> {
  const { seed, old, balance } = fleet
  const faults = faultsOf(fleet)
  const clients = faults.map(({ client }) => client)
  const bigShare = faults.find(({ hasBigUser }) => hasBigUser)?.share ?? 0
  const steps = faults.some(({ hasPages }) => hasPages) ? [...Array(CALLS_PER_PAGE).keys()] : [undefined]
  const visitsPerSecond = (CALLS_PER_SECOND * demandOf(fleet)) / steps.length
  const servers = capacitiesOf(fleet).map((capacity) => new Server(capacity || 1, fleet.sheds))
  const random = new present.SeededRandom(`calls ${seed} ${day}`)
  const exponential = (): number => -Math.log(1 - random.next())
  const counts = { calls: 0, failed: 0 }

  await testing.simulate({ seed, record: [], logLimit: 1 }, async (net) => {
    const { clock } = net
    const registries = (await testing.cluster(fleet.callers, { net, safeRollouts, logger })).map(
      ({ registry }) => registry,
    )
    for (const server of servers.keys())
      registries[0]?.register({
        name: 'Web',
        version: server < old ? '1.0.0' : '1.0.1',
        metadata: { server },
      })
    await net.until('all callers know the servers', 30_000, () =>
      registries.every((registry) => registry.services().length === servers.length),
    )
    const selectors = registries.map((registry) => registry.select('Web', '^1.0.0', { balance }))
    const faultsAt = clock.now() + WARM_UP_MS

    function visit(): void {
      if (clock.now() - faultsAt < DAY_MS) clock.setTimer(visit, (1_000 * exponential()) / visitsPerSecond)
      const [isOfBigUser, user] = [random.chance(bigShare), random.uint32() % USERS]
      const key = isOfBigUser ? 'big user' : `user ${user}`
      const [first, ...others] = steps.map((step): Call => {
        const [size, caller] = [exponential(), random.pick([...selectors.keys()])]
        return { key, isOfBigUser, step, size, caller, chances: faults.map(() => random.next()) }
      })
      const ms = send(first!)
      if (others.length > 0) clock.setTimer(() => others.forEach(send), ms)
    }

    /** Returns the time until the call ends. */
    function send({ key, isOfBigUser, step, size, caller, chances }: Call): number {
      const at = clock.now() - faultsAt
      const pick = selectors[caller]!.acquire(balance === 'hash' ? key : undefined)
      const server = Number(pick.service?.metadata['server'])
      const effects = faults.map((fault, place) => {
        const chance = chances[place]!
        const request: Request = { at, server, isNew: server >= old, isOfBigUser, step, chance }
        return at < 0
          ? {}
          : { answer: fault.answer?.(request, fault), leaves: fault.leavesAfter?.(request, fault) }
      })
      const answers = effects.flatMap((effect) => effect.answer || [])
      // A broken server answers no long poll either.
      const answer = answers.find((each) => each !== 'poll') ?? answers[0]
      const leavesMs = effects.find((effect) => effect.leaves)?.leaves || Infinity
      const workMs = answer ? undefined : servers[server]?.serve(clock.now(), size)
      const ms = answer === 'hang' ? Infinity : answer === 'poll' ? POLL_MS : (workMs ?? ERROR_MS)
      const status = typeof answer === 'number' ? answer : !answer && workMs === undefined ? 503 : 200
      const endMs = Math.min(ms, leavesMs, TIMEOUT_MS)
      const end = endMs === ms ? status : endMs === leavesMs ? 'left' : 'timeout'
      if (at >= 0) counts.calls++
      if (at >= 0 && end !== 200 && end !== 'left') counts.failed++
      clock.setTimer(() => report(pick, end, clients), endMs)
      return endMs
    }

    visit()
    await net.run(WARM_UP_MS + DAY_MS + TIMEOUT_MS)
  })
  return counts.failed / counts.calls
}

/** HTTP needs real time, so this tells the registry what `rollcall/fetch` would. */
function report(
  pick: ServicePick,
  end: number | 'left' | 'timeout',
  clients: readonly Fault['client'][],
): void {
  if (clients.includes('reports only errors')) {
    if (end === 'timeout' || (end !== 'left' && end >= 500)) pick.report('error')
  } else if (end === 'left') pick.note?.('abandoned')
  else if (end === 'timeout') {
    if (clients.includes('has a time limit of its own')) pick.note?.('overdue')
    else pick.report('error')
  } else {
    if (end >= 500) pick.note?.('server-error')
    else pick.endTrial?.(end >= 400)
    pick.report(end === 503 ? 'error' : 'ok')
  }
  pick.release()
}
