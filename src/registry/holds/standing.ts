import { outsideRequests } from '../../base/context.ts'
import type { Timer } from '../../base/time/clock.ts'
import { inBackground } from '../../base/time/system.ts'
import type { Monitor } from '../../tracker/monitors/monitor.ts'
import type { RegistryNode } from '../api/node.ts'
import { readEntry, SERVICE_TOPIC, stateOf, type ServiceEntry } from '../definition/instance.ts'
import type { Joining } from '../lookup/joining.ts'
import type { Majority } from '../lookup/majority.ts'
import type { Authorizer } from '../stages/authorizer.ts'
import { Agreement, type AgreementParts, type Instances } from './agreement.ts'
import { KeyMap } from './key-map.ts'
import { termsOf } from './rosters.ts'

export interface StandingParts extends AgreementParts, Pick<RegistryNode, 'thaw' | 'progress'> {
  readonly joining: Joining
  readonly majority: Majority
  readonly authorizer: Pick<Authorizer, 'isRefused'>
  /** See `Overlay`. */
  readonly overrides: {
    showShared(written: ServiceEntry): ServiceEntry
    addedShared(service: string): ServiceEntry[]
  }
}

/**
 * Why a node takes no keys:
 * - `behind`: it is joining, or catches up after a pause of its process
 * - `minority`: it is on the smaller side of a split
 * - `partial`: it has no room for the entries of another node of the service
 */
export type Obstacle = 'behind' | 'minority' | 'partial'

/** No event tells that an obstacle has gone, or that there is room for a write again. So they are checked this often, ms. */
const POLL_MS = 100

/** Where this node stands among the nodes of one service: which keys are its own, and whether it may take them. */
export class Standing {
  readonly agreement: Agreement
  obstacle: Obstacle | undefined
  /** Why the roster could not be written. */
  failure: unknown
  readonly #parts: StandingParts
  readonly #name: string
  readonly #onDue: () => void
  #instances: Instances
  #summary = ''
  /** From then on, this node is on the smaller side unless it has heard more. */
  #heardUntil = Infinity
  #dueAt = Infinity
  #timer: Timer | undefined

  /** @param onDue - must cause a `review` that rereads */
  constructor(parts: StandingParts, name: string, monitor: Monitor, onDue: () => void) {
    this.#parts = parts
    this.#name = name
    this.#onDue = onDue
    this.agreement = new Agreement(parts, name, monitor, onDue)
    this.#instances = this.#read()
  }

  get map(): KeyMap {
    return this.#instances.map
  }

  /** The states of the instances of this node, without levers. */
  get ownStates(): readonly string[] {
    const { id } = this.#parts.tracker
    return this.#instances.written.flatMap(({ node, meta }) => (node === id ? stateOf(meta) : []))
  }

  /**
   * Returns whether anything has changed that decides about a key.
   *
   * @param rereads - the instances may have changed, and not only the rosters
   */
  review(rereads: boolean): boolean {
    const { clock, majority } = this.#parts
    if (rereads) this.#instances = this.#read()
    const now = clock.now()
    // What arrives after a long pause may be old. It does not show that the others have waited for this node.
    const wasCutOff = this.#heardUntil < Infinity && now >= this.#dueAt + majority.limitMs
    if (rereads || now >= this.#heardUntil) this.#heardUntil = now + majority.leftMs(this.#name)
    this.obstacle = wasCutOff || now >= this.#heardUntil ? 'minority' : this.#otherObstacle()
    try {
      this.failure = undefined
      this.agreement.review(this.#instances, this.obstacle === undefined)
    } catch (error) {
      this.failure = error
    }
    const isBlocked = this.obstacle !== undefined || this.failure !== undefined
    this.#reviewAt(isBlocked ? now + POLL_MS : Math.min(this.#heardUntil, this.agreement.dueAt))

    const before = this.#summary
    const facts = [this.obstacle, isBlocked, this.agreement.summary, this.ownStates, ...this.#instances.terms]
    this.#summary = facts.join()
    return this.#summary !== before
  }

  /** After a pause, the program may ask for a key before any timer has fired. */
  noticePause(): void {
    const { thaw, clock } = this.#parts
    if (this.obstacle !== undefined || !thaw.isBehind) return
    this.obstacle = this.#summary = 'behind'
    this.#reviewAt(Math.min(this.#dueAt, clock.now()))
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** It reads the tracker and not the index, because a freeze or a lever for one node must not change who gets a key. */
  #read(): Instances {
    const { tracker, authorizer, overrides } = this.#parts
    const written = tracker.getByKey(SERVICE_TOPIC, this.#name).flatMap((entry) => {
      const service = readEntry(entry)
      return typeof service === 'string' || authorizer.isRefused(entry) ? [] : service
    })
    const shown = [...written, ...overrides.addedShared(this.#name)].map((each) => overrides.showShared(each))
    const map = new KeyMap(this.#parts, this.#name, shown)
    return { written, map, terms: termsOf(map) }
  }

  #otherObstacle(): Obstacle | undefined {
    const { joining, thaw, progress } = this.#parts
    if (joining.isJoiningFor(this.#name) || thaw.isBehind) return 'behind'
    return this.#instances.written.some(({ node }) => progress.lacksEntriesOf(node)) ? 'partial' : undefined
  }

  #reviewAt(dueAt: number): void {
    const clock = inBackground(this.#parts.clock)
    this.#timer?.cancel()
    this.#dueAt = dueAt
    if (dueAt < Infinity)
      this.#timer = outsideRequests(() =>
        clock.setTimer(this.#onDue, Math.max(1, Math.ceil(dueAt - clock.now()))),
      )
  }
}
