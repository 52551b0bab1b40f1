import { addressOf, route } from './layout.ts'
import type { Report } from './program.ts'
import { GOSSIP_MS, type Life, type Truth } from './truth.ts'

export class BrokenPromise extends Error {
  readonly promise: string

  constructor(promise: string, at: number, text: string) {
    super(`${promise} at ${Math.round(at)} ms: ${text}`)
    this.promise = promise
  }
}

/** When an observer last saw a process come up, and go down after that. */
interface Belief {
  upAt: number
  downAt?: number
  isPurged?: boolean
}

/** Compares what programs see with the truth. The promises are those of PROTOCOL.md. */
export class Checker {
  /** While set, P9 applies. */
  forbidsSuspicion = false
  readonly #truth: Truth
  readonly #slackMs: number
  readonly #beliefs = new Map<Life, Map<Life, Belief>>()
  readonly #services = new Map<Life, readonly string[]>()

  /** @param slackMs - how much the times of the stage may be off */
  constructor(truth: Truth, slackMs: number) {
    this.#truth = truth
    this.#slackMs = slackMs
  }

  /** The bound of P5. */
  get settlingMs(): number {
    const truth = this.#truth
    return (
      2 * (truth.story.maxBackoffMs + truth.longest('dialTimeoutMs') + truth.longest('downPeriodMs')) +
      truth.longest('syncPeriodMs')
    )
  }

  receive(observer: Life, report: Report, at: number): void {
    if (at >= observer.diedAt) return
    if (report.is === 'disagreement') throw new BrokenPromise('P4', at, `${observer.name} ${report.text}`)
    if (report.is === 'excess') throw new BrokenPromise('P7', at, `${observer.name} ${report.text}`)
    if (report.is === 'suspected') {
      if (!this.forbidsSuspicion) return
      throw new BrokenPromise(
        'P9',
        at,
        `${observer.name} suspects the living ${report.about} as ${report.reason}`,
      )
    }
    if ('names' in report) {
      if (report.is === 'services') this.#services.set(observer, report.names)
      else observer.neighbours.push({ at, names: report.names })
      for (const [other, belief] of this.#beliefs.get(observer) ?? []) {
        this.#deadGoes(observer, other, belief, at)
        this.#farSideGoes(observer, other, belief, at)
      }
      return
    }
    const beliefs = this.#beliefs.get(observer) ?? new Map<Life, Belief>()
    this.#beliefs.set(observer, beliefs)
    const other = this.#truth.lives.get(report.about)!
    const belief = beliefs.get(other)!
    if (report.is === 'up') {
      if (beliefs.has(other)) this.#deadStaysDown(observer, other, belief, at)
      beliefs.set(other, { upAt: at })
    } else if (report.is === 'down') {
      this.#deadGoes(observer, other, belief, at)
      this.#farSideGoes(observer, other, belief, at)
      this.#livingStays(observer, other, report.reason!, at)
      belief.downAt = at
    } else belief.isPurged = true
  }

  lists(observer: Life, service: string): boolean {
    return this.#services.get(observer)?.includes(service) === true
  }

  /** P5: the first list that differs from the truth. */
  difference(): string | undefined {
    const { living } = this.#truth
    const real = living.map(({ service }) => service)
    for (const observer of living) {
      const listed = this.#services.get(observer) ?? []
      const [lacks, extra] = [
        real.filter((s) => !listed.includes(s)),
        listed.filter((s) => !real.includes(s)),
      ]
      if (lacks.length + extra.length > 0)
        return `${observer.name} lacks [${lacks.join()}], and has [${extra.join()}]`
    }
    return undefined
  }

  /** P1 counts from the death, also for an observer that has joined since. */
  #deadGoes(observer: Life, dead: Life, { downAt, isPurged }: Belief, at: number): void {
    if (isPurged === true || dead.diedAt > at) return
    const longer = (period: 'downPeriodMs' | 'permdownPeriodMs' | 'broadcastPeriodMs') =>
      Math.max(observer.periods[period], dead.periods[period])
    const periodMs = longer('broadcastPeriodMs')
    const boundMs = longer(downAt === undefined ? 'downPeriodMs' : 'permdownPeriodMs') + periodMs
    const hasRun = (ms: number, since: number) => observer.lastRun(ms + this.#slackMs, at).from > since
    if (!hasRun(boundMs + 2 * periodMs, dead.diedAt)) return
    // Without its neighbours, the last beat of the dead may need a further round of gossip.
    const isAlone = this.#truth.story.size > 8 && downAt === undefined && !this.#hasWitness(observer, dead)
    // An age tells when a neighbour heard it, and both messages take their time.
    const slowMs = 2 * this.#truth.slownessMs({ from: dead.diedAt, to: at })
    const lastAt = Math.max(this.#truth.lastMessageAt(dead, observer), this.#truth.overloadEnd(at))
    if (!hasRun(boundMs + (isAlone ? GOSSIP_MS : 0) + slowMs, lastAt)) return
    const text = `${observer.name} still ${downAt === undefined ? 'shows' : 'knows'} ${dead.name}, which died at ${Math.round(dead.diedAt)} ms`
    throw new BrokenPromise('P1', at, text)
  }

  /** P1 for a node behind a split, which the observer cannot tell from a dead one. */
  #farSideGoes(observer: Life, other: Life, { upAt, downAt }: Belief, at: number): void {
    if (downAt !== undefined) return
    const truth = this.#truth
    const since = Math.max(upAt, truth.onlySplitSince(observer, other, at))
    if (since === Infinity) return
    const boundMs = truth.longest('downPeriodMs') + truth.longest('broadcastPeriodMs') + this.#slackMs
    if (at > since + boundMs)
      throw new BrokenPromise('P1', at, `${observer.name} still shows ${other.name} behind a split`)
  }

  /** Whether a neighbour of the dead can reach the observer. */
  #hasWitness(observer: Life, dead: Life): boolean {
    const { downPeriodMs } = dead.periods
    const delays = this.#truth.delaysFrom(observer, { from: dead.diedAt, to: dead.diedAt + downPeriodMs })
    return [...delays].some(([life, ms]) => ms < downPeriodMs / 8 && life.wasConnected(dead, dead.diedAt))
  }

  /** P2. */
  #livingStays(observer: Life, other: Life, reason: string, at: number): void {
    if (other.diedAt <= at) return
    if (reason === 'replaced' && this.#looksReplaced(observer, other, at)) return
    if (reason === 'refused' && this.#looksKilled(observer, other, at)) return
    if (reason !== 'silent' || this.#reached(observer, other, at))
      throw new BrokenPromise('P2', at, `${observer.name} took the living ${other.name} down as ${reason}`)
  }

  /**
   * The exception of P2 for firewalls. An observer learns of one from a refused dial to a neighbour. So it cannot know of it if the
   * node has just started, or if a cut link has made that dial time out. Nor does it know of it if the two were never neighbours. Then
   * the node must be out of reach, and another node must have announced its address.
   */
  #looksKilled(observer: Life, other: Life, at: number): boolean {
    const { story } = this.#truth
    if (story.wall !== 'rejects' || route(story, observer.host, addressOf(story, other.host)) !== undefined)
      return false
    const span = observer.lastRun(observer.periods.downPeriodMs, at)
    if (other.bornAt > span.from || this.#truth.wasCut(observer, other, span)) return true
    return (
      observer.neighbours.every(({ names }) => !names.includes(other.name)) &&
      [...this.#truth.lives.values()].some(({ host, id }) => host === other.host && id !== other.id) &&
      !this.#reached(observer, other, at)
    )
  }

  /** The exception of P2: the node cannot answer a search, and a dial to its address reaches another node. */
  #looksReplaced(observer: Life, other: Life, at: number): boolean {
    const { story } = this.#truth
    const { probeTimeoutMs } = observer.periods
    const answering = route(story, observer.host, addressOf(story, other.host)) ?? other.host
    const delays = this.#truth.delaysFrom(observer, observer.lastRun(3 * probeTimeoutMs, at))
    return answering !== other.host && (delays.get(other) ?? Infinity) > probeTimeoutMs / 2
  }

  #reached(observer: Life, other: Life, at: number): boolean {
    const { downPeriodMs, permdownPeriodMs } = observer.periods
    const allowanceMs = Math.min(permdownPeriodMs, Math.max(downPeriodMs, 2 * other.periods.heartbeatMs))
    // A node that still measures load leaves its beats to few forwarders, so some arrive only with the next round of gossip.
    if (
      allowanceMs < GOSSIP_MS &&
      at < this.#truth.overloadEnd(at) + 32 * this.#truth.longest('probePeriodMs')
    )
      return false
    const span = observer.lastRun(allowanceMs, at)
    if (this.#truth.couldReconnect(observer, other, { from: span.from - allowanceMs, to: at })) return true
    return (this.#truth.delaysFrom(observer, span).get(other) ?? Infinity) < allowanceMs / 8
  }

  /** P3: a process that was dead when the observer took it down never returns. */
  #deadStaysDown(observer: Life, dead: Life, { downAt = at }: Belief, at: number): void {
    // A node that stops answers probes until its goodbye has been read.
    const endedAt = dead.diedAt + (dead.end === 'close' ? dead.periods.leaveTimeoutMs : 0)
    if (endedAt + this.#slackMs < downAt)
      throw new BrokenPromise(
        'P3',
        at,
        `${dead.name} died at ${Math.round(dead.diedAt)} ms, and is back at ${observer.name}`,
      )
  }
}
