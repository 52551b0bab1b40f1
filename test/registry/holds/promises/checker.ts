import type { Hold } from '../../../../src/index.ts'
import { isOffered, seeEachOther, type Grant, type Instance, type Process, type World } from './world.ts'

/** Each instance waits for these keys all the time, and keeps them until it must end. */
export const JOBS = Array.from({ length: 8 }, (_, at) => `job ${at}`)

/** The hosts of `deaf` hear none of the others. */
export interface Split {
  readonly deaf: readonly number[]
  readonly from: number
  readonly until: number
}

/** Compares what the programs see with the truth of the world. It knows no mechanism. */
export class Checker {
  readonly broken: string[] = []
  /** How often each promise was put to the test. */
  readonly counts = { grants: 0, aborts: 0, refusals: 0, routes: 0, handovers: 0, cutOff: 0, excused: 0 }
  readonly #world: World
  /** For each open hold, the processes that its node had not met, or had lost, at the grant. */
  readonly #strangers = new WeakMap<Grant, ReadonlySet<Process>>()
  /** From when and until when a process must have given up, because it is on the smaller side. */
  readonly #cutOff = new Map<Process, Split>()

  constructor(world: World) {
    this.#world = world
  }

  expect(holds: boolean, text: string): void {
    if (holds) return
    this.broken.push(text)
    this.#world.note(`BROKEN ${text}`)
  }

  granted(process: Process, hold: Hold): Grant {
    const world = this.#world
    const { key } = hold
    const isBlind = world.now <= process.blindUntil || hold.signal.aborted
    const route = isBlind ? undefined : world.routeOf(process, key)
    const instances = route?.process === process ? [route] : process.instances
    const grant: Grant = { process, hold, at: world.now, instances, endedAt: Infinity }
    const strangers = new Set(world.alive.filter((each) => each !== process && !seeEachOther(process, each)))
    this.#strangers.set(grant, strangers)
    this.counts.grants++
    world.note(`${process.name} takes ${key}`)
    for (const other of world.open) {
      if (other.hold.key !== key) continue
      const isExcused =
        strangers.has(other.process) ||
        (this.#strangers.get(other)!.has(process) && world.now < other.at + world.newsMs)
      this.counts.excused++
      this.expect(isExcused, `H1: ${process.name} takes ${key}, which ${other.process.name} holds`)
    }
    if (!hold.signal.aborted) {
      this.expect(
        isBlind || route?.process === process,
        `H2: ${process.name} does not route ${key} to itself`,
      )
      this.expect(!this.#mustEnd(grant), `H3, H5: ${process.name} may not take ${key}`)
    }
    world.grants.push(grant)
    world.open.add(grant)
    return grant
  }

  aborted(grant: Grant): void {
    const { process, hold } = grant
    const { code, message } = hold.signal.reason as { code: string; message: string }
    this.counts.aborts++
    this.#world.note(`${process.name} must end ${hold.key}: ${message}`)
    this.expect(code === 'ROLLCALL_NOT_OWNER', `the reason of an abort has the code ${code}`)
    const hasCause =
      grant.instances.some((each) => each.failedAt >= grant.at || this.#mayBeBanned(each)) ||
      this.#mayHearTooFew(process) ||
      this.#mayMeetOlder(grant)
    this.expect(hasCause, `H2: ${process.name} loses ${hold.key} without a cause: ${message}`)
  }

  /** Call it when a split begins. Only nodes that a process surely knows count for the other side. */
  split(split: Split): void {
    const world = this.#world
    if (world.recentTroubles.length > 0) return
    const isOld = ({ startedAt }: Instance | Process) => startedAt < world.now - 2 * world.newsMs - 5_000
    const isDeaf = ({ host }: Process) => split.deaf.includes(host)
    const far = world.awake.filter(
      (each) => !isDeaf(each) && each.instances.some((one) => isOld(one) && one.state !== 'stopped'),
    )
    // Each host of the deaf side may have a node with an instance, at once or later.
    if (far.length <= split.deaf.length) return
    const from = split.from + world.times.downPeriodMs / 2 + 4 * world.story.maxDelayMs + 10
    for (const process of world.awake.filter((each) => isDeaf(each) && isOld(each)))
      this.#cutOff.set(process, { ...split, from })
  }

  /** Call it often. */
  look(): void {
    const world = this.#world
    for (const instance of world.instances)
      if (instance.process.state !== 'dead' && instance.handle?.active !== false)
        instance.activeAt = world.now
    for (const grant of world.open) {
      const { process, hold } = grant
      // A process needs a moment for its late timers.
      if (hold.signal.aborted || process.clock.stalledUntil >= world.now - 1) continue
      this.expect(!this.#mustEnd(grant), `H3, H5: ${process.name} was not told to end ${hold.key}`)
    }
    for (const process of world.awake) {
      if (process.isEarlier || !this.#isCutOff(process)) continue
      this.counts.cutOff++
      const owned = JOBS.filter((key) => process.registry.owns('Docs', undefined, { key }))
      this.expect(owned.length === 0, `H5: ${process.name} owns ${owned.join()} on the smaller side`)
    }
    if (world.recentTroubles.length === 0) this.#routesFollowHolders()
  }

  /** The nodes of this version that have joined, and whose lookups no lever of their own changes. */
  get observers(): Process[] {
    const { awake, now, newsMs } = this.#world
    return awake.filter(
      (each) => !each.isEarlier && each.blindUntil < now && each.startedAt < now - newsMs - 5_000,
    )
  }

  /** After a calm time, each job has one holder, unless the hash gives it to nobody or to a node that cannot hold. */
  jobsRun(): void {
    const world = this.#world
    for (const key of JOBS) {
      const holders = [...world.open].filter(({ hold }) => hold.key === key)
      const route = world.routeOf(this.observers[0] ?? world.awake[0]!, key)
      // A program asks for its jobs when `serve` has resolved, which it does not while all other nodes are silent.
      const isWanted = route?.process.isEarlier === false && route.process.instances.some(isOffered)
      const expected = isWanted ? 1 : 0
      this.expect(holders.length === expected, `after a calm time, ${key} has ${holders.length} holders`)
    }
  }

  #routesFollowHolders(): void {
    const world = this.#world
    const { observers } = this
    for (const { process, hold, at, instances } of world.open) {
      if (hold.signal.aborted || at > world.now - world.newsMs) continue
      if (instances.some((each) => this.#mayBeBanned(each))) continue
      const observer = observers[this.counts.routes++ % observers.length]
      if (observer === undefined) continue
      const { key } = hold
      const route = world.routeOf(observer, key)?.process
      this.expect(
        route === process,
        `H2: ${observer.name} routes ${key} to ${route?.name}, not ${process.name}`,
      )
      const owns = observer.registry.owns('Docs', undefined, { key })
      this.expect(owns === (observer === process), `H2: owns is ${owns} for ${key} on ${observer.name}`)
    }
  }

  #mustEnd({ process, instances }: Grant): boolean {
    const { now, bans, newsMs, recentTroubles } = this.#world
    const isBanned = (instance: Instance) =>
      recentTroubles.length === 0 &&
      now > process.startedAt + newsMs + 5_000 &&
      bans.some(({ covers, from, until }) => covers(instance) && from + newsMs < now && now < until - newsMs)
    return this.#isCutOff(process) || instances.every((each) => each.state !== 'ready' || isBanned(each))
  }

  #isCutOff(process: Process): boolean {
    const { from = Infinity, until = 0 } = this.#cutOff.get(process) ?? {}
    return from < this.#world.now && this.#world.now < until
  }

  /** A node that hears late of a lever also ends it late. */
  #mayBeBanned(instance: Instance): boolean {
    const { bans, now, newsMs, recoveryMs, recentTroubles } = this.#world
    const lateMs = recentTroubles.length > 0 ? recoveryMs : newsMs
    return bans.some(({ covers, until }) => covers(instance) && now < until + lateMs)
  }

  #mayHearTooFew(process: Process): boolean {
    const { processes, troubles, recentTroubles, now, newsMs, recoveryMs } = this.#world
    const others = processes.filter((each) => each !== process && each.instances.length > 0)
    const isParted = ({ host }: Process) => recentTroubles.some(({ parts }) => parts(process.host, host))
    const heard = others.filter(
      (other) =>
        !isParted(other) &&
        other.instances.some(({ state, startedAt }) => state !== 'stopped' && startedAt < now - newsMs),
    )
    // It may have missed that an instance has ended, for as long as troubles have followed each other.
    let since = now
    for (const { until } of troubles.toSorted((a, b) => b.until - a.until))
      if (until + recoveryMs > since) since = Math.min(since, until - 4 * this.#world.times.downPeriodMs)
    const unheard = others.filter(
      (other) => isParted(other) && other.instances.some(({ activeAt }) => activeAt > since - 2 * newsMs),
    )
    // A node that starts during a kill can learn of the victim, and miss the proof. Only a proven death does not count.
    const silent = new Set(
      process.registry.nodes().flatMap(({ id, reason }) => (reason === 'silent' ? id : [])),
    )
    const unproven = others.filter(
      ({ id, endedAt }) => Math.abs(endedAt - process.startedAt) < newsMs && silent.has(id),
    )
    return heard.length + 1 < new Set([...unheard, ...unproven]).size
  }

  /** Both were open at one time. */
  #mayMeetOlder({ hold, at, process }: Grant): boolean {
    // The age of a hold is counted in whole ms.
    const isOlder = (other: Grant) =>
      (Math.floor(other.at) - Math.floor(at) || (other.process.id < process.id ? -1 : 1)) < 0
    return this.#world.grants.some(
      (other) =>
        other.hold.key === hold.key && other.process !== process && other.endedAt >= at && isOlder(other),
    )
  }
}
