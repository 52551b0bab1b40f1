import type { Clock, Random, Timer } from '../../base/time/clock.ts'
import { FORWARDERS, GOSSIP } from '../../transports/shared/settings.ts'
import type { ConnectionEnd, Gossip, GossipControl } from './connection.ts'

/** The mesh of gossipsub: a node forwards to a few neighbours, and tells a few more which messages it has. */
export class Forwarders {
  readonly mesh = new Set<ConnectionEnd>()
  isLarge = false
  readonly #clock: Clock
  readonly #random: Random
  readonly #neighbours: () => ConnectionEnd[]
  /** Until when a pruned neighbour stays out of the mesh, by its id. */
  readonly #prunedUntil = new Map<string, number>()
  #recent: Gossip[] = []
  #timer: Timer

  constructor(clock: Clock, random: Random, neighbours: () => ConnectionEnd[]) {
    this.#clock = clock
    this.#random = random
    this.#neighbours = neighbours
    this.#timer = clock.setTimer(() => this.#heartbeat(), GOSSIP.heartbeatInterval * random.next())
  }

  get #limits(): Record<keyof typeof FORWARDERS.small, number> {
    return FORWARDERS[this.isLarge ? 'large' : 'small']
  }

  remember(gossip: Gossip): void {
    this.#recent.push(gossip)
  }

  receive(end: ConnectionEnd, control: GossipControl): void {
    if (control.kind === 'have') {
      const gossips = control.gossips.filter(({ receivers }) => !receivers.has(end.local))
      if (gossips.length > 0) end.control({ kind: 'want', gossips })
    } else if (control.kind === 'want') for (const gossip of control.gossips) end.gossip(gossip)
    else if (control.kind === 'prune') this.#drop(end)
    else if (!this.mesh.has(end)) {
      const isFull = this.mesh.size >= this.#limits.Dhi && !end.isOutbound
      if (isFull || this.#prunedUntil.has(end.remote.id)) this.#drop(end).control({ kind: 'prune' })
      else this.mesh.add(end)
    }
  }

  stop(): void {
    this.#timer.cancel()
  }

  #drop(end: ConnectionEnd): ConnectionEnd {
    this.mesh.delete(end)
    this.#prunedUntil.set(end.remote.id, this.#clock.now() + GOSSIP.pruneBackoff)
    return end
  }

  #heartbeat(): void {
    this.#timer = this.#clock.setTimer(() => this.#heartbeat(), GOSSIP.heartbeatInterval)
    const { D, Dlo, Dhi, Dout } = this.#limits
    const { mesh } = this
    for (const [id, until] of this.#prunedUntil) if (until < this.#clock.now()) this.#prunedUntil.delete(id)
    const others = (): ConnectionEnd[] => this.#neighbours().filter((end) => !mesh.has(end))
    const graft = (ends: ConnectionEnd[], count: number): void => {
      for (const end of this.#some(
        ends.filter(({ remote }) => !this.#prunedUntil.has(remote.id)),
        count,
      )) {
        mesh.add(end)
        end.control({ kind: 'graft' })
      }
    }
    if (mesh.size < Dlo) graft(others(), D - mesh.size)
    if (mesh.size > Dhi)
      for (const end of this.#some([...mesh], mesh.size - D)) this.#drop(end).control({ kind: 'prune' })
    if (![...mesh].some((end) => end.isOutbound))
      graft(
        others().filter((end) => end.isOutbound),
        Dout,
      )
    const gossips = this.#recent.splice(0)
    const lazy = gossips.length > 0 ? others() : []
    for (const end of this.#some(lazy, Math.max(GOSSIP.Dlazy, GOSSIP.gossipFactor * lazy.length)))
      end.control({ kind: 'have', gossips })
  }

  #some(ends: ConnectionEnd[], count: number): ConnectionEnd[] {
    while (ends.length > count) ends.splice(Math.floor(this.#random.next() * ends.length), 1)
    return ends
  }
}
