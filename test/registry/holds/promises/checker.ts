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

/** The balance `hash` avoids such a node, and no key moves there. */
const suspects = ({ registry }: Process): boolean =>
  registry.nodes().some(({ suspicion }) => suspicion !== undefined)

/** Compares what the programs see with the truth of the world. It knows no mechanism. */
export class Checker {
  readonly broken: string[] = []
  /** How often each promise was put to the test. */
  readonly counts = {
    grants: 0,
    aborts: 0,
    refusals: 0,
    routes: 0,
    handovers: 0,
    cutOff: 0,
    excused: 0,
    moves: 0,
    placed: 0,
    vanished: 0,
    newcomers: 0,
  }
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

  granted(process: Process, hold: Hold, isMovable: boolean): Grant {
    const world = this.#world
    const { key, signal } = hold
    const isBlind = world.now <= process.blindUntil || hold.signal.aborted
    const route = isBlind ? undefined : world.routeOf(process, key)
    const instances = route?.process === process ? [route] : process.instances
    const grant: Grant = {
      process,
      hold,
      signal,
      isMovable,
      at: world.now,
      instances,
      abortedAt: Infinity,
      endedAt: Infinity,
    }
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
    grant.abortedAt = this.#world.now
    this.#world.note(`${process.name} must end ${hold.key}: ${message}`)
    this.expect(code === 'ROLLCALL_NOT_OWNER', `the reason of an abort has the code ${code}`)
    const hasCause =
      grant.instances.some((each) => each.failedAt >= grant.at || this.#mayBeBanned(each)) ||
      this.#mayHearTooFew(process) ||
      this.#mayMeetOlder(grant) ||
      this.#mayMove(grant)
    this.expect(hasCause, `H2: ${process.name} loses ${hold.key} without a cause: ${message}`)
  }

  /** Call it when a split begins. Only nodes that a process surely knows count for the other side. */
  split(split: Split): void {
    const world = this.#world
    if (world.recentTroubles.length > 0) return
    const isOld = ({ startedAt }: Instance | Process) => startedAt < world.now - 2 * world.newsMs - 5_000
    const isDeaf = ({ host }: Process) => split.deaf.includes(host)
    const far = world.awake.filter((each) => !isDeaf(each) && isOld(each))
    const farWithInstance = far.filter((each) =>
      each.instances.some((one) => isOld(one) && one.state !== 'stopped'),
    )
    // Each host of the deaf side may have a node with an instance, at once or later.
    const isOutvoted = farWithInstance.length > split.deaf.length
    const isSmaller = isOutvoted || (far.length > split.deaf.length && farWithInstance.length > 0)
    const from = split.from + world.times.downPeriodMs / 2 + 4 * world.story.maxDelayMs + 10
    for (const process of world.awake.filter((each) => isDeaf(each) && isOld(each)))
      if (process.isEarlier ? isOutvoted : isSmaller) this.#cutOff.set(process, { ...split, from })
  }

  /** A process has started on the deaf side. It learns of the split from its neighbour, if that has time to tell. */
  joinsSplit(process: Process, neighbour: Process, split: Split): void {
    const known = this.#cutOff.get(neighbour)
    if (known?.until !== split.until || process.isEarlier) return
    this.counts.newcomers++
    this.#cutOff.set(process, { ...known, from: known.from + this.#world.newsMs })
  }

  /** Call it often. */
  look(): void {
    const world = this.#world
    for (const instance of world.instances)
      if (instance.process.state !== 'dead' && instance.handle?.active !== false)
        instance.activeAt = world.now
    for (const grant of world.open) {
      const { process, hold, signal } = grant
      // A process needs a moment for its late timers.
      if (signal.aborted || process.clock.stalledUntil >= world.now - 1) continue
      this.expect(!this.#mustEnd(grant), `H3, H5: ${process.name} was not told to end ${hold.key}`)
    }
    for (const process of world.awake) {
      // A node does not count its own pause as silence of the others. Its holds end at once, but `owns` needs that silence.
      if (!this.#isCutOff(process) || world.now < process.wokeAt + world.times.downPeriodMs / 2) continue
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

  /** After a calm time, each job has one holder, unless the hash gives it to nobody. A movable one is where the hash puts it. */
  jobsRun(): void {
    const world = this.#world
    for (const key of JOBS) {
      const holders = [...world.open].filter(({ hold }) => hold.key === key)
      const observer = this.observers[0] ?? world.awake[0]!
      const route = world.routeOf(observer, key)
      // A program asks for its jobs when `serve` has resolved, which it does not while all other nodes are silent.
      const isWanted = route?.process.instances.some(isOffered) === true
      const expected = isWanted ? 1 : 0
      this.expect(holders.length === expected, `after a calm time, ${key} has ${holders.length} holders`)
      if (!holders[0]?.isMovable || suspects(holders[0].process) || suspects(observer)) continue
      this.counts.placed++
      const place = world.routeOf(observer, key, 'hash')
      this.expect(
        route === place,
        `after a calm time, ${key} is at instance ${route?.number}, not ${place?.number}`,
      )
    }
  }

  #routesFollowHolders(): void {
    const world = this.#world
    const { observers } = this
    for (const { process, hold, signal, at, instances } of world.open) {
      if (signal.aborted || at > world.now - world.newsMs) continue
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

  /** Whether this node may count as the smaller side, if all that could have gone unheard has. */
  #mayHearTooFew(process: Process): boolean {
    const { processes, troubles, recentTroubles, lostHosts, now, newsMs, recoveryMs, times } = this.#world
    const others = processes.filter((each) => each !== process)
    const isParted = ({ host }: Process) => recentTroubles.some(({ parts }) => parts(process.host, host))
    const heard = others.filter(
      (other) => !isParted(other) && other.state === 'running' && other.startedAt < now - newsMs,
    )
    // It may have missed that a node or an instance has ended, for as long as troubles have followed each other.
    let since = now
    for (const { until } of troubles.toSorted((a, b) => b.until - a.until))
      if (until + recoveryMs > since)
        since = Math.min(since, until - 4 * times.downPeriodMs - 3 * newsMs - 10_000)
    // A node that starts during a kill can learn of the victim, and miss the proof. A host that vanishes gives none.
    const isUnproven = ({ host, endedAt }: Process) =>
      endedAt <= now && (lostHosts.includes(host) || Math.abs(endedAt - process.startedAt) < newsMs)
    // The last release counts such a node until its purge.
    const countsSince = process.isEarlier ? -Infinity : since - times.downPeriodMs - 2 * newsMs
    const unheard = others.filter((other) =>
      isUnproven(other) && other.endedAt > countsSince
        ? true
        : isParted(other) && other.endedAt > since - 2 * newsMs,
    )
    const heardInstances = heard.filter(({ instances }) =>
      instances.some(({ state, startedAt }) => state !== 'stopped' && startedAt < now - newsMs),
    )
    const unheardInstances = unheard.filter(({ instances, endedAt }) =>
      instances.some(({ activeAt }) => activeAt > Math.min(since, endedAt) - 2 * newsMs),
    )
    const isOutvoted = heardInstances.length + 1 < unheardInstances.length
    if (process.isEarlier) return isOutvoted
    if (now < process.wokeAt + newsMs) return true
    const lead = heard.length + 1 - unheard.length
    return unheardInstances.length > 0 && (lead < 0 || (lead === 0 && isOutvoted))
  }

  /** Its node sees the hash give the key to another instance. A fault or a lever may let lookups differ from what holds see. */
  #mayMove({ process, hold, instances, isMovable }: Grant): boolean {
    const world = this.#world
    if (!isMovable) return false
    this.counts.moves++
    const isUnclear =
      world.now <= process.blindUntil || world.now < world.leversEndAt + world.recoveryMs || suspects(process)
    return isUnclear || instances.some((each) => each !== world.routeOf(process, hold.key, 'hash'))
  }

  /** Both were open at one time. A hold that was told to end evicts nobody, unless the last release has a part in it. */
  #mayMeetOlder({ hold, at, process }: Grant): boolean {
    // The age of a hold is counted in whole ms.
    const isOlder = (other: Grant) =>
      (Math.floor(other.at) - Math.floor(at) || (other.process.id < process.id ? -1 : 1)) < 0
    const { grants, now, newsMs } = this.#world
    const mayEvict = (other: Grant) =>
      process.isEarlier || other.process.isEarlier || other.abortedAt > now - newsMs
    return grants.some(
      (other) =>
        other.hold.key === hold.key &&
        other.process !== process &&
        other.endedAt >= at &&
        isOlder(other) &&
        mayEvict(other),
    )
  }
}
