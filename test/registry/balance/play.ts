import { createRegistry, type Balance, type ServicePick, type VersionPolicy } from '../../../src/index.ts'
import { MemoryNetwork, memoryTransport, SeededRandom, VirtualClock } from '../../../src/testing/index.ts'
import { NEW, type Story } from './stories.ts'

const CALLS = 600
const WARM_UP_CALLS = 50
const TIMEOUT_MS = 5_000
const POLL_MS = 4_000
/** All instances together serve 100 calls a second, each one call at a time. */
const WORK_MS = 10
/** The load is measured over so many calls in a row. */
const LOAD_CALLS = 100

interface Setup {
  readonly safeRollouts: boolean
  readonly balance: Balance
  readonly versions?: VersionPolicy
  readonly gapMs: number
  readonly seed: number
}

interface Figures {
  failed: number
  /** The most of 100 calls in a row that one instance got. */
  load: number
  warnings: number
}

/** Plays a story on virtual time. HTTP needs real time, so this reports to the registry as `rollcall/fetch` does. */
export async function play(story: Story, setup: Setup): Promise<Figures> {
  const { safeRollouts, balance, gapMs, seed } = setup
  const { versions, badUser, outageMs = 0 } = story
  const [clock, random] = [new VirtualClock(), new SeededRandom(seed)]
  const figures = { failed: 0, load: 0, warnings: 0 }
  const ignore = (): void => undefined
  const logger = { debug: ignore, info: ignore, error: ignore, warn: () => figures.warnings++ }
  const transport = memoryTransport(new MemoryNetwork({ clock }))
  const registry = await createRegistry({
    transport,
    clock,
    random: new SeededRandom(seed + 1_000),
    logger,
    safeRollouts,
  })
  const selector = registry.select('Web', '~> 1.0', { balance, versions: setup.versions })
  const acquire = (user: string): ServicePick => selector.acquire(balance === 'hash' ? user : undefined)
  const freeAt = versions.map(() => 0)
  const chosen: number[] = []

  function register(isNew: boolean): void {
    for (const [instance, version] of versions.entries())
      if ((version === NEW) === isNew) registry.register({ name: 'Web', version, metadata: { instance } })
  }

  function respond(pick: ServicePick, status: number): void {
    if (status < 500 && story.reportsOnlyErrors) pick.release()
    else if (status < 500) pick.endTrial?.(status >= 400)
    else if (story.ignoresErrorPages && !safeRollouts) return
    else pick.note('server-error')
    pick.report(status === 503 ? 'error' : 'ok')
  }

  function call(at: number): void {
    const user = Math.floor(random.next() * 100)
    const isBigTenant = user < 100 * (story.bigTenant ?? 0)
    const pick = acquire(isBigTenant ? 'big tenant' : `user ${user}`)
    const instance = Number(pick.service?.metadata['instance'])
    const request = { at, instance, isBigTenant, isNew: versions[instance] === NEW, chance: random.next() }
    const answer = story.answer(request)
    let ms = answer === 'hang' ? Infinity : answer === 'poll' ? POLL_MS : 1
    if (answer === 200) {
      ms = Math.max(0, (freeAt[instance] ?? 0) - clock.now()) + WORK_MS * versions.length
      if (ms < TIMEOUT_MS) freeAt[instance] = clock.now() + ms
    }
    const leavesMs = story.leavesAfter?.(request) ?? Infinity
    const status = typeof answer === 'number' ? answer : 200
    if (at >= outageMs && (status >= 400 || ms >= TIMEOUT_MS)) figures.failed++
    if (at >= (outageMs && outageMs + 3_000)) {
      chosen.push(instance)
      figures.load = Math.max(
        figures.load,
        chosen.slice(-LOAD_CALLS).filter((each) => each === instance).length,
      )
    }
    const endMs = Math.min(ms, leavesMs, TIMEOUT_MS)
    clock.setTimer(() => {
      if (endMs === TIMEOUT_MS) pick.report('error')
      else if (endMs === ms) respond(pick, status)
      else {
        pick.note('abandoned')
        pick.release()
      }
    }, endMs)
  }

  register(false)
  for (let count = -WARM_UP_CALLS; count < CALLS + outageMs / gapMs; count++) {
    if (count === 0) register(true)
    call(count * gapMs)
    await clock.advance(gapMs)
    if (badUser !== undefined && count > 0 && random.next() < 1 / badUser.every)
      for (let sent = 0; sent < badUser.burst; sent++) respond(acquire(`bad user ${seed}`), 500)
  }
  await Promise.all([registry.close(), clock.advance(TIMEOUT_MS)])
  return figures
}
