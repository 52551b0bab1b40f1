import { BoundedMap } from '../../base/bounded-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { NodeId } from '../../core/frame.ts'
import type { ViewedLink, ViewedPubSubs } from '../../wire/view-pubsubs.ts'
import type { PubSubPort } from '../pubsub-port.ts'
import { LossRuns } from './loss-runs.ts'

/**
 * A member counts as behind if a message has waited for three broadcast periods, and at least for this long. A healthy member confirms
 * within two periods, by default 3 s.
 */
const MIN_BEHIND_MS = 5_000
/** A view lists a loss for so long. */
const RECENT_LOSS_MS = 600_000
/** A node has at most 64 names of pubsubs at a time, but it may close some and open others, so more names are counted. */
const MAX_COUNTED_NAMES = 256

/** The part of this node's view that is about its pubsubs. */
export class PubSubFigures {
  readonly #port: PubSubPort
  readonly #clock: Clock
  readonly #recent: LossRuns
  /** Number of messages that this node has missed, by the name of the pubsub. */
  readonly #lost = new BoundedMap<string, number>(MAX_COUNTED_NAMES)

  constructor(port: PubSubPort, clock: Clock) {
    this.#port = port
    this.#clock = clock
    this.#recent = new LossRuns(clock, ({ lastAt }) => lastAt + RECENT_LOSS_MS)
    port.lossListeners.add((loss) => {
      this.#recent.add(loss)
      if (loss.side === 'receiver') this.#lost.set(loss.name, (this.#lost.get(loss.name) ?? 0) + loss.count)
    })
  }

  /** Cost: that of sorting the links. */
  view(self: NodeId, broadcastPeriodMs: number): ViewedPubSubs {
    const now = this.#clock.now()
    const links = this.#port.links().map(({ behindMs, way = null, ...link }): ViewedLink => ({
      ...link,
      behindMs: Math.round(behindMs),
      behind: behindMs > Math.max(MIN_BEHIND_MS, 3 * broadcastPeriodMs),
      way,
    }))
    const linksByName = Map.groupBy(links, ({ name }) => name)
    const names = [...new Set(this.#port.endsOf(self).map(({ name }) => name))].map((name) => {
      const countOf = (way: string): number =>
        linksByName.get(name)?.filter((link) => link.way === way).length ?? 0
      return { name, lost: this.#lost.get(name) ?? 0, sockets: countOf('socket'), streams: countOf('stream') }
    })
    const losses = this.#recent.list().map(({ firstAt, lastAt, node = null, ...loss }) => ({
      ...loss,
      node,
      forMs: Math.round(lastAt - firstAt),
      agoMs: Math.round(now - lastAt),
    }))
    return {
      names,
      links: links.sort((a, b) => rankOf(a) - rankOf(b) || b.behindMs - a.behindMs),
      losses: losses.sort((a, b) => b.count - a.count),
      omittedLinks: 0,
    }
  }
}

/** A view that is too long loses its last links. So the links with a problem come first. */
function rankOf({ behind, dropped, waiting, way }: ViewedLink): number {
  if (behind) return 0
  if (dropped > 0) return 1
  if (waiting > 0) return 2
  return way === 'socket' ? 4 : 3
}
