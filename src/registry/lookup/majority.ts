import { outsideRequests } from '../../base/context.ts'
import type { Timer } from '../../base/time/clock.ts'
import { inBackground } from '../../base/time/system.ts'
import type { Diff, NodeInfo } from '../../tracker/types.ts'
import type { RegistryNode } from '../api/node.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { ServiceRecord } from '../state/service-record.ts'
import { Electorate, type ElectorateParts } from './electorate.ts'
import { isLarger, keepsKeys, lastsMs, type Voter } from './vote.ts'

export interface MajorityParts extends ElectorateParts, Pick<RegistryNode, 'afterEvents'> {
  readonly index: ServiceIndex
  readonly log: { keysGivenUp(service: string, why: () => string, goesOn: () => boolean): void }
}

/** How long `keepsKeys` repeats an answer for one service, ms. */
const CACHE_MS = 100
const VERDICTS = ['node_suspected', 'node_recovered', 'node_flapping', 'node_dead'] as const

/**
 * Tells whether this node must give up the keys of a service, because it is on the smaller side of a split. It has heard a node if
 * that was within half of the down period. The larger side takes the keys only after a whole period. `vote.ts` has the rule, and
 * `Electorate` knows who counts.
 */
export class Majority {
  /** Called soon after nodes have come, gone, or become suspected, in the event queue of the tracker. */
  onChange: () => void = () => undefined
  readonly #parts: MajorityParts
  readonly #electorate: Electorate
  #answers = new WeakMap<ServiceRecord, { edition: number; until: number; keeps: boolean }>()
  /** The services whose loss has been logged, as long as it lasts. */
  readonly #givenUp = new WeakSet<ServiceRecord>()
  /** Until then, this node has heard more than half of all nodes. So it keeps the keys of every service. */
  #largerUntil = -Infinity
  #timer: Timer | undefined
  #isDue = false
  /** The last review found no node in doubt or down. Nodes that come up or say goodbye cannot change that, so they need no review. */
  #isCalm = false

  constructor(parts: MajorityParts) {
    this.#parts = parts
    this.#electorate = new Electorate(parts)
  }

  start(): void {
    for (const { id, self } of this.#parts.tracker.nodes()) if (!self) this.#electorate.noteUp(id)
    this.#listen('on')
  }

  stop(): void {
    this.#listen('off')
    this.#timer?.cancel()
  }

  /** The time until this node must give up the keys if it hears nothing more, ms. 0 or less: it must now, which is logged. */
  leftMs(service: string): number {
    const { index, log } = this.#parts
    const leftMs = this.#leftMs(service)
    const record = index.get(service)
    if (record === undefined || this.#givenUp.has(record) === leftMs <= 0) return leftMs
    if (leftMs > 0) this.#givenUp.delete(record)
    else {
      this.#givenUp.add(record)
      const why = this.whyGivenUp(service)
      const goesOn = (): boolean => this.#leftMs(service) <= 0
      log.keysGivenUp(service, () => (goesOn() ? this.whyGivenUp(service) : why), goesOn)
    }
    return leftMs
  }

  /** Whether `leftMs` is above 0, for frequent questions. */
  keepsKeys(service: string): boolean {
    const { index, clock } = this.#parts
    const now = clock.now()
    if (now < this.#largerUntil) return true
    const record = index.get(service)
    if (record === undefined) return false
    const edition = index.editionOf(service)
    const known = this.#answers.get(record)
    if (known?.edition === edition && now < known.until) return known.keeps
    const electorate = this.#electorate
    this.#largerUntil = now + lastsMs(isLarger, electorate.votersOf(), electorate.limitMs)
    const leftMs = this.leftMs(service)
    const keeps = leftMs > 0
    this.#answers.set(record, { edition, keeps, until: now + Math.min(CACHE_MS, keeps ? leftMs : Infinity) })
    return keeps
  }

  /** For people, while `leftMs` is not above 0. */
  whyGivenUp(service: string): string {
    const { limitMs } = this.#electorate
    const all = this.#electorate.votersOf(service)
    const withInstance = all.filter(({ hasInstance }) => hasInstance)
    const share = (voters: readonly Voter[]): string =>
      `${voters.filter(({ silentMs }) => silentMs < limitMs).length} of ${voters.length}`
    const minutes = Math.ceil(this.#electorate.purgedInMs(service) / 60_000)
    return `in the last ${limitMs / 1_000} s, this node has heard only ${share(all)} nodes, and ${share(withInstance)} with an instance. It takes keys again when more of them answer, or when they are purged in about ${minutes} min`
  }

  #leftMs(service: string): number {
    return lastsMs(keepsKeys, this.#electorate.votersOf(service), this.#electorate.limitMs)
  }

  #listen(method: 'on' | 'off'): void {
    const { tracker } = this.#parts
    tracker[method]('diff', this.#onDiff)[method]('node_up', this.#onUp)[method]('node_purged', this.#onPurge)
    for (const event of VERDICTS) tracker[method](event, this.#onVerdict)
  }

  readonly #onDiff = (diff: Diff): void => {
    if (!this.#electorate.receive(diff)) return
    this.#isCalm &&= diff.reason === 'left'
    this.#changed()
  }

  readonly #onVerdict = (): void => {
    this.#isCalm = false
    this.#changed()
  }

  readonly #onUp = ({ node }: { readonly node: NodeInfo }): void => {
    this.#electorate.noteUp(node.id)
    this.#changed()
  }

  readonly #onPurge = ({ node }: { readonly node: NodeInfo }): void => {
    this.#electorate.notePurge(node.id)
    this.#changed()
  }

  /** The nodes of the other side go down in one turn, and one review serves them all. */
  readonly #changed = (): void => {
    this.#largerUntil = -Infinity
    this.#answers = new WeakMap()
    if (!this.#isDue) this.#reviewIn(0)
  }

  #reviewIn(ms: number): void {
    const { tracker, clock, afterEvents } = this.#parts
    const review = (): void => {
      if (tracker.closed) return
      const nextMs = this.#isCalm ? Infinity : this.#electorate.review()
      this.#isCalm = nextMs === Infinity
      this.#reviewIn(nextMs)
      this.onChange()
    }
    this.#isDue = ms === 0
    this.#timer?.cancel()
    if (ms < Infinity)
      this.#timer = outsideRequests(() => inBackground(clock).setTimer(() => afterEvents(review), ms))
  }
}
