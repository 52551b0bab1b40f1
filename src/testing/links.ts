import { checkOption } from '../base/validation.ts'
import type { LinkMessage } from './memory/settings.ts'
import { Bandwidth } from './bandwidth.ts'
import type { SeededRandom } from './random.ts'

/** The faults of one direction of a link. */
export interface LinkFaults {
  /** Probability that a message is lost. Lost gossip is gone. Other messages are sent again, so they arrive late. */
  readonly loss: number
  /** Probability that a gossip message is lost, in addition to `loss`. 1: only streams work. */
  readonly gossipLoss: number
  /** Minimum and maximum delay in ms, uniformly distributed. A gossip message can overtake earlier ones. */
  readonly delayMs: readonly [min: number, max: number]
  /** Probability that a gossip message arrives twice. The copy arrives up to `strayMs` later. */
  readonly repeat: number
  /** Probability that a gossip message is delayed by up to `strayMs`, so that later messages overtake it. */
  readonly reorder: number
  /** Maximum additional delay of a repeated or reordered message, in ms. */
  readonly strayMs: number
  /** What the link carries in a second. Further messages wait. Default: no limit. */
  readonly bytesPerSecond?: number
}

/** No faults. The delays are typical within one region. `strayMs` is a few times the default period between beats. */
export const LINK_DEFAULTS: LinkFaults = {
  loss: 0,
  gossipLoss: 0,
  delayMs: [1, 5],
  repeat: 0,
  reorder: 0,
  strayMs: 5_000,
}

const LOST: readonly number[] = []

/**
 * One direction of one link. Its random numbers are created on first use: after a partition there can be a link between
 * any two nodes, and most links pass nothing.
 */
class Link {
  faults: LinkFaults
  open: boolean
  readonly #random: SeededRandom
  #gossip: SeededRandom | undefined
  #stream: SeededRandom | undefined
  #bandwidth: Bandwidth | undefined

  /** @param random - the random numbers of all links */
  constructor(faults: LinkFaults, open: boolean, random: SeededRandom) {
    this.faults = faults
    this.open = open
    this.#random = random
  }

  pass(message: LinkMessage, now: number): readonly number[] {
    if (!this.open) return LOST
    const { from, to, kind, sharesPacket } = message
    const { loss, gossipLoss, delayMs, repeat, reorder, strayMs, bytesPerSecond } = this.faults
    const random =
      kind === 'gossip'
        ? (this.#gossip ??= this.#random.fork(`${keyOf(from, to)}/gossip`))
        : (this.#stream ??= this.#random.fork(`${keyOf(from, to)}/stream`))
    const lost = random.chance(kind === 'gossip' ? loss + gossipLoss : loss) && sharesPacket !== true
    let delay = random.between(...delayMs)
    if (bytesPerSecond !== undefined)
      delay += (this.#bandwidth ??= new Bandwidth()).delayMs(message, bytesPerSecond, now)
    if (kind !== 'gossip') return lost ? LOST : [delay]
    const late = random.chance(reorder) ? random.between(0, strayMs) : 0
    const first = delay + late
    if (!random.chance(repeat)) return lost ? LOST : [first]
    // The copy can arrive even if the first message is lost.
    const copy = first + random.between(0, strayMs)
    return lost ? [copy] : [first, copy]
  }
}

function checkBandwidth({ bytesPerSecond = Infinity }: Partial<LinkFaults>): void {
  const holds = typeof bytesPerSecond === 'number' && bytesPerSecond > 0
  checkOption(holds, 'bytesPerSecond', bytesPerSecond, 'must be a number above 0')
}

const keyOf = (from: string, to: string): string => `${from} > ${to}`

/** All links between addresses, with their faults and partitions. */
export class Links {
  readonly #random: SeededRandom
  readonly #common: LinkFaults
  readonly #links = new Map<string, Map<string, Link>>()
  readonly #faults = new Map<string, Partial<LinkFaults>>()
  /** Directions that a partition interrupts. */
  readonly #cut = new Set<string>()
  /** Directions in which a firewall refuses dials. */
  readonly #rejected = new Set<string>()
  readonly #isolated = new Set<string>()
  /** Directions that are removed permanently. */
  readonly #removed = new Set<string>()
  /** If set, only these directions exist. */
  #allowed: Set<string> | undefined

  constructor(common: LinkFaults, random: SeededRandom) {
    checkBandwidth(common)
    this.#common = common
    this.#random = random
  }

  pass(message: LinkMessage, now: number): readonly number[] {
    return this.#link(message.from, message.to).pass(message, now)
  }

  isOpen(from: string, to: string): boolean {
    return this.#exists(from, to) && !this.#cut.has(keyOf(from, to)) && !this.#isIsolated(from, to)
  }

  cut(from: string, to: string): void {
    this.#cut.add(keyOf(from, to))
    this.#refreshOne(from, to)
  }

  isolate(address: string): void {
    this.#isolated.add(address)
    this.#refresh()
  }

  reject(from: string, to: string): void {
    this.#rejected.add(keyOf(from, to))
  }

  rejects(from: string, to: string): boolean {
    return this.#rejected.size > 0 && this.#rejected.has(keyOf(from, to))
  }

  /** Undoes `cut`, `isolate` and `reject`. */
  heal(): void {
    this.#rejected.clear()
    this.#cut.clear()
    this.#isolated.clear()
    this.#refresh()
  }

  remove(from: string, to: string): void {
    this.#removed.add(keyOf(from, to))
    this.#refreshOne(from, to)
  }

  allowOnly(pairs: readonly (readonly [from: string, to: string])[]): void {
    this.#allowed = new Set(pairs.map(([from, to]) => keyOf(from, to)))
    this.#refresh()
  }

  /** Sets some faults of one direction. All others are those of the network. */
  setFaults(from: string, to: string, faults: Partial<LinkFaults>): void {
    checkBandwidth(faults)
    this.#faults.set(keyOf(from, to), faults)
    this.#link(from, to).faults = { ...this.#common, ...faults }
  }

  #isIsolated(from: string, to: string): boolean {
    return this.#isolated.has(from) || this.#isolated.has(to)
  }

  #exists(from: string, to: string): boolean {
    const key = keyOf(from, to)
    return !this.#removed.has(key) && (this.#allowed?.has(key) ?? true)
  }

  #refreshOne(from: string, to: string): void {
    const link = this.#links.get(from)?.get(to)
    if (link !== undefined) link.open = this.isOpen(from, to)
  }

  #refresh(): void {
    for (const [from, links] of this.#links) {
      for (const [to, link] of links) link.open = this.isOpen(from, to)
    }
  }

  #link(from: string, to: string): Link {
    const links = this.#links.getOrInsertComputed(from, () => new Map<string, Link>())
    let link = links.get(to)
    if (link === undefined) {
      const own = this.#faults.get(keyOf(from, to))
      const faults = own === undefined ? this.#common : { ...this.#common, ...own }
      link = new Link(faults, this.isOpen(from, to), this.#random)
      links.set(to, link)
    }
    return link
  }
}
