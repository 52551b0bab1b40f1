import type { Report } from '../promises/program.ts'
import { crosses, type Life, type Truth } from '../promises/truth.ts'

/** What users have seen of one day. Less is better. Times are in seconds, without the pauses of the observer. */
export interface Figures {
  /** The longest time for which any node has listed a dead one. */
  listed: number
  /** The same for processes that were killed on a running host, and for those that have stopped cleanly. */
  killed: number
  stopped: number
  /** The part of the downs of such processes that had the reason `silent`. */
  silentShare: number
  /** Downs of nodes that ran, and were not behind a split. */
  falseDowns: number
  /** Suspicions of such nodes. */
  suspicions: number
  quietSuspicions: number
  /** Running nodes that count as failing in `diagnostics().dials` at the end. */
  failingDials: number
  /** The gossip messages that all nodes have published, apart from writes. */
  messages: number
  /** The mean time until `whenReady` of the nodes that join the running cluster, each at most a down period. */
  ready: number
}

/** Works out the figures from the events of the nodes. */
export class Observations {
  isQuiet = false
  readonly #truth: Truth
  /** Who lists whom. */
  readonly #shown = new Map<Life, Set<Life>>()
  readonly #figures = { listed: 0, killed: 0, stopped: 0, falseDowns: 0, suspicions: 0, quietSuspicions: 0 }
  readonly #downs = { all: 0, silent: 0 }

  constructor(truth: Truth) {
    this.#truth = truth
  }

  receive(observer: Life, report: Report, at: number): void {
    if (!('about' in report) || at >= observer.diedAt) return
    const other = this.#truth.lives.get(report.about)!
    const shown = this.#shown.get(observer) ?? new Set()
    this.#shown.set(observer, shown)
    if (report.is === 'up') shown.add(other)
    if (report.is === 'suspected' && this.#isFine(observer, other, at))
      this.#figures[this.isQuiet ? 'quietSuspicions' : 'suspicions']++
    if (report.is !== 'down') return
    shown.delete(other)
    if (this.#isFine(observer, other, at)) this.#figures.falseDowns++
    this.#noteListed(observer, other, at)
    if (!this.#couldBeTold(observer, other, at)) return
    this.#downs.all++
    if (report.reason === 'silent') this.#downs.silent++
  }

  figuresAt(end: number): Omit<Figures, 'failingDials' | 'messages' | 'ready'> {
    for (const [observer, shown] of this.#shown)
      for (const other of shown) this.#noteListed(observer, other, Math.min(end, observer.diedAt))
    return { ...this.#figures, silentShare: this.#downs.silent / Math.max(1, this.#downs.all) }
  }

  #noteListed(observer: Life, other: Life, to: number): void {
    const from = other.diedAt
    if (from > to) return
    const seconds = (to - from - observer.pausedMs({ from, to })) / 1_000
    this.#figures.listed = Math.max(this.#figures.listed, seconds)
    if (!this.#couldBeTold(observer, other, to)) return
    const figure = other.end === 'kill' ? 'killed' : 'stopped'
    this.#figures[figure] = Math.max(this.#figures[figure], seconds)
  }

  /** Whether a goodbye or a refused dial could have shown the death. */
  #couldBeTold(observer: Life, other: Life, at: number): boolean {
    return (
      other.diedAt <= at && other.end !== 'loseHost' && !this.#wasSplit(observer, other, other.diedAt, at)
    )
  }

  #isFine(observer: Life, other: Life, at: number): boolean {
    const from = at - other.periods.downPeriodMs
    const { story, lives } = this.#truth
    const hubs =
      story.reach === 'hub and spokes' ? [...lives.values()].filter(({ host }) => host < story.hubs) : []
    const wasAway = (life: Life) =>
      life.pausedMs({ from, to: at }) > 0 || (life.diedAt > from && life.diedAt <= at)
    return other.diedAt > at && ![other, ...hubs].some(wasAway) && !this.#wasSplit(observer, other, from, at)
  }

  /** A spoke behind a split is cut off from all. After a split, the next dial may take a whole back-off. */
  #wasSplit(a: Life, b: Life, from: number, to: number): boolean {
    const { linkFaults, story } = this.#truth
    const ways =
      story.reach === 'hub and spokes' ? [a.host, b.host].map((host) => [host, 0]) : [[a.host, b.host]]
    return linkFaults.some(
      (fault) =>
        fault.from <= to &&
        fault.to + story.maxBackoffMs > from &&
        ways.some(([near, far]) => crosses(fault, near!, far!)),
    )
  }
}
