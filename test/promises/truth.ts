import { canDial, seedsOf } from './layout.ts'
import { periodsOf, type Options, type Story } from './story.ts'

export interface Span {
  readonly from: number
  to: number
}

/** A fault of the links between `side` and all other hosts. */
export interface LinkFault extends Span {
  readonly kind: 'split' | 'cutOneWay' | 'loss' | 'delay' | 'slowCpu' | 'slowLink'
  readonly side: readonly number[]
  /** The only other host that is affected. */
  readonly peer?: number
  readonly delayMs?: number
  readonly share?: number
  readonly bytesPerSecond?: number
  /** When each slow host has done the work that it began during the fault. Until then it runs nothing else. */
  busyUntil?: Map<number, number>
}

export const LOSS = 0.02
/** Three retransmissions in a row. */
const LOSS_DELAY_MS = 1_400
const LINK_MS = 5
/** Gossipsub announces a message to other nodes than its forwarders once a second. */
export const GOSSIP_MS = 1_000

const overlap = (a: Span, b: Span) => Math.max(0, Math.min(a.to, b.to) - Math.max(a.from, b.from))
export const crosses = ({ kind, side, peer }: LinkFault, a: number, b: number) =>
  kind === 'slowCpu'
    ? side.includes(a) || side.includes(b)
    : side.includes(a) !== side.includes(b) && [undefined, a, b].includes(peer)
export const isOverload = ({ kind }: LinkFault) => kind === 'slowCpu' || kind === 'slowLink'

/** TCP doubles its pauses, so it can hold a message for twice as long as a link was cut. */
const withAftermath = ({ kind, from, to, delayMs }: LinkFault): Span => ({
  from,
  to: to + (delayMs ?? (kind === 'loss' ? LOSS_DELAY_MS : to - from + 200)),
})

/** One process, from its start to its death. */
export class Life {
  readonly name: string
  readonly host: number
  readonly options: Options
  readonly periods: ReturnType<typeof periodsOf>
  readonly bornAt: number
  diedAt = Infinity
  end: 'kill' | 'close' | 'loseHost' | undefined
  /** The hosts that it joins, unless the layout decides. */
  seeds: readonly number[] | undefined
  service = ''
  id = ''
  readonly pauses: Span[] = []
  readonly natRestarts: number[] = []
  readonly neighbours: { at: number; names: readonly string[] }[] = []

  constructor(name: string, host: number, options: Options, bornAt: number) {
    this.bornAt = bornAt
    this.name = name
    this.host = host
    this.options = options
    this.periods = periodsOf(options)
  }

  pausedMs(span: Span): number {
    return this.pauses.reduce((sum, pause) => sum + overlap(pause, span), 0)
  }

  /** The span before `to` in which it ran for so long. */
  lastRun(ms: number, to: number): Span {
    let from = to - ms
    for (const pause of this.pauses.toReversed())
      if (pause.to > from && pause.from < to) from -= Math.min(to, pause.to) - pause.from
    return { from, to }
  }

  wasConnected(other: Life, when: number): boolean {
    return this.neighbours.findLast(({ at }) => at <= when)?.names.includes(other.name) === true
  }
}

/** What really happened. It knows nothing of what nodes believe, except their connections. Those never excuse a node that is down. */
export class Truth {
  readonly lives = new Map<string, Life>()
  readonly linkFaults: LinkFault[] = []
  readonly story: Story

  constructor(story: Story) {
    this.story = story
  }

  get living(): Life[] {
    return [...this.lives.values()].filter(({ diedAt }) => diedAt === Infinity)
  }

  longest(
    period:
      | 'downPeriodMs'
      | 'broadcastPeriodMs'
      | 'dialTimeoutMs'
      | 'syncPeriodMs'
      | 'probePeriodMs'
      | 'permdownPeriodMs',
  ): number {
    return Math.max(...[...this.lives.values()].map(({ periods }) => periods[period]))
  }

  /** The longest delay between two processes. Infinity unless they had, or should have had, a connection during the whole span. */
  linkMs(a: Life, b: Life, span: Span): number {
    if (Math.min(a.diedAt, b.diedAt) < span.to) return Infinity
    if (!this.#stayConnected(a, b, span) && !this.#shouldConnect(a, b, span)) return Infinity
    // A neighbour hangs up on a paused process, which must then be able to dial.
    if (a.pausedMs(span) > 0 && !canDial(this.story, a.host, b.host) && !this.#stayConnected(a, b, span))
      return Infinity
    if ([a, b].some((life) => this.#isBehindNewNat(life, span))) return Infinity
    return this.#faultsMs(a, b, span)
  }

  #faultsMs(a: Life, b: Life, span: Span): number {
    const isBusy = ({ from, busyUntil }: LinkFault) =>
      [a, b].some(({ host }) => overlap({ from, to: busyUntil?.get(host) ?? from }, span) > 0)
    return this.linkFaults
      .filter((fault) => crosses(fault, a.host, b.host))
      .filter((fault) => overlap(withAftermath(fault), span) > 0 || isBusy(fault))
      .reduce(
        (ms, { kind, delayMs }) => ms + (delayMs ?? (kind === 'loss' ? LOSS_DELAY_MS : Infinity)),
        LINK_MS,
      )
  }

  wasCut(a: Life, b: Life, span: Span): boolean {
    const isCut = ({ kind }: LinkFault) => kind === 'split' || kind === 'cutOneWay'
    return this.linkFaults.some(
      (fault) => isCut(fault) && crosses(fault, a.host, b.host) && overlap(fault, span) > 0,
    )
  }

  /**
   * Since when a split has kept all messages of `b` from `a`, and nothing else has held one back or removed a witness. Infinity if no
   * split is between them.
   */
  onlySplitSince(a: Life, b: Life, at: number): number {
    const begun = this.linkFaults.filter(({ from }) => from <= at)
    const split = begun.find(
      (fault) =>
        fault.kind === 'split' && fault.peer === undefined && fault.to > at && crosses(fault, a.host, b.host),
    )
    if (split === undefined) return Infinity
    const lives = [...this.lives.values()]
    const holds = [
      ...begun.filter((fault) => fault !== split).map(withAftermath),
      ...lives.flatMap(({ pauses }) => pauses.filter(({ from }) => from <= at)),
    ]
    const losses = lives
      .flatMap(({ diedAt, natRestarts }) => [diedAt, ...natRestarts])
      .filter((each) => each <= at)
    return Math.max(split.from, this.overloadEnd(at), ...holds.map(({ to }) => to), ...losses) + GOSSIP_MS
  }

  #isBehindNewNat({ natRestarts }: Life, { from, to }: Span): boolean {
    return natRestarts.some((at) => at < to && at + this.longest('downPeriodMs') > from)
  }

  #stayConnected(a: Life, b: Life, { from, to }: Span): boolean {
    const keeps = (near: Life, far: Life) =>
      near.wasConnected(far, from) &&
      near.neighbours.every(({ at, names }) => at <= from || at > to || names.includes(far.name))
    return keeps(a, b) && keeps(b, a)
  }

  /**
   * Whether the world has let one of them dial the other for long enough. A node keeps connections to its seeds, and to all others
   * in a small cluster. In a large one, any of them will do while no link is faulty and no process is paused.
   */
  #shouldConnect(a: Life, b: Life, span: Span): boolean {
    const { story } = this
    const dialMs = 2 * (story.maxBackoffMs + this.longest('dialTimeoutMs'))
    const before = { from: span.from - dialMs, to: span.from }
    const whole = { from: before.from, to: span.to }
    if ([a, b].some((life) => life.bornAt > before.from || life.pausedMs(before) > 0)) return false
    if (this.#faultsMs(a, b, before) === Infinity) return false
    const isCalm = () =>
      story.reach === 'all to all' &&
      this.linkFaults.every((fault) => overlap(withAftermath(fault), whole) === 0) &&
      [...this.lives.values()].every(
        (life) => life.pausedMs(whole) === 0 && !this.#isBehindNewNat(life, whole),
      )
    const dials = (near: Life, far: Life) =>
      canDial(story, near.host, far.host) &&
      (story.size <= 8 || (near.seeds ?? seedsOf(story, near.host)).includes(far.host) || isCalm())
    return dials(a, b) || dials(b, a)
  }

  /** Whether the observer `a` and `b` were neighbours when a NAT restarted, and nothing else kept them from a new connection. */
  couldReconnect(a: Life, b: Life, span: Span): boolean {
    const [at, ...more] = [...a.natRestarts, ...b.natRestarts].filter(
      (each) => each > span.from && each < span.to,
    )
    if (at === undefined || more.length > 0 || this.overloadEnd(span.to) > 0) return false
    return (
      this.#stayConnected(a, b, { from: span.from, to: at }) &&
      this.#faultsMs(a, b, span) === LINK_MS &&
      a.pausedMs(span) + b.pausedMs(span) === 0 &&
      (canDial(this.story, a.host, b.host) ||
        (canDial(this.story, b.host, a.host) && b.periods.downPeriodMs <= a.periods.downPeriodMs))
    )
  }

  /** The end of the last overload that has begun at `at`. Until then, it may hold back any message. */
  overloadEnd(at: number): number {
    const begun = this.linkFaults.filter((fault) => isOverload(fault) && fault.from <= at)
    const ends = begun.flatMap(({ to, busyUntil }) => [to, ...(busyUntil?.values() ?? [])])
    return Math.max(-Infinity, ...ends) + GOSSIP_MS
  }

  /** What all slow and lossy links together can add to the way of a message. */
  slownessMs(span: Span): number {
    return this.linkFaults
      .filter((fault) => overlap(fault, span) > 0)
      .reduce((ms, { kind, delayMs = 0 }) => ms + (kind === 'loss' ? LOSS_DELAY_MS : delayMs), 0)
  }

  /** The delay of the best path from the observer to each process. Pauses count as delay, except those of the observer. */
  delaysFrom(observer: Life, span: Span): Map<Life, number> {
    const delays = new Map([[observer, 0]])
    const open = [observer]
    for (const near of open) {
      for (const far of this.lives.values()) {
        const ms = delays.get(near)! + this.linkMs(near, far, span) + far.pausedMs(span)
        if (ms >= (delays.get(far) ?? Infinity)) continue
        delays.set(far, ms)
        open.push(far)
      }
    }
    return delays
  }

  /** When the last message of a dead process can reach the observer. A paused relay or a faulty link holds it back. */
  lastMessageAt(dead: Life, observer: Life): number {
    const { diedAt } = dead
    const before = { from: diedAt - dead.periods.downPeriodMs, to: diedAt }
    const directMs = this.linkMs(dead, observer, before)
    if (directMs < Infinity && dead.wasConnected(observer, diedAt)) return diedAt + directMs
    const relays = [...this.lives.values()].filter((life) => life !== observer && life !== dead)
    // The link of a lost host never delivers again.
    const faults = this.linkFaults.filter(({ to }) => to < Infinity).map(withAftermath)
    const holds = [...relays.flatMap(({ pauses }) => pauses), ...faults].sort((a, b) => a.from - b.from)
    return holds.reduce(
      (at, { from, to }) => (from <= at ? Math.max(at, to + GOSSIP_MS) : at),
      diedAt + GOSSIP_MS,
    )
  }
}
