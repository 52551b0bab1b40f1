import { expect } from 'vitest'
import { Monitor } from '../../src/tracker/monitors/monitor.ts'
import type { SeededRandom, SimNode, SimulatedNetwork } from '../../src/testing/index.ts'
import { Witness } from './witness.ts'

/**
 * With a short purge period, nodes go down, are purged and return in every run. With one silent period, each node sends
 * its head in every period.
 */
export const OPTIONS = {
  broadcastPeriodMs: 1_500,
  maxSilentPeriods: 1,
  downPeriodMs: 6_000,
  permdownPeriodMs: 20_000,
  syncPeriodMs: 10_000,
} as const

/** The topics of all writes. */
export const TOPICS = ['a', 'b']

/** Makes random writes and faults on the nodes of a simulated network. `Witness` checks what the nodes show. */
export class World {
  readonly #net: SimulatedNetwork
  readonly #random: SeededRandom
  readonly #nodes: readonly SimNode[]
  readonly #witness = new Witness()
  readonly #monitors = new Map<SimNode, Monitor[]>()
  #stalledUntil = 0

  constructor(net: SimulatedNetwork, random: SeededRandom, nodes: readonly SimNode[]) {
    this.#net = net
    this.#random = random
    this.#nodes = nodes
    for (const node of nodes) this.#witness.watch(node)
  }

  /** Makes a random write or fault, and then runs for up to four seconds. */
  async step(): Promise<void> {
    const node = this.#pick(this.#nodes)
    const draw = this.#random.next()
    if (draw < 0.55) this.#write(node)
    else if (draw < 0.65) this.#partition()
    else if (draw < 0.7) this.#net.oneWay(node, this.#pick(this.#nodes.filter((other) => other !== node)))
    else if (draw < 0.8) this.#net.heal()
    else if (draw < 0.88) await this.#end(node)
    else if (draw < 0.95) this.#stall(node)
    else for (const each of this.#nodes) if (!each.alive) await this.#restart(each)
    await this.#run()
  }

  /** Makes a random write without any fault, and then runs for up to four seconds. */
  async write(): Promise<void> {
    this.#write(this.#pick(this.#nodes))
    await this.#run()
  }

  /** Ends every fault, and runs for three periods. After this time, all nodes must agree. */
  async calm(): Promise<void> {
    for (const node of this.#nodes) if (!node.alive) await this.#restart(node)
    await this.#net.run(Math.max(0, this.#stalledUntil - this.#net.clock.now()))
    this.#net.heal()
    for (const a of this.#nodes)
      for (const b of this.#nodes) if (a !== b) this.#net.setFaults(a, b, { loss: 0, repeat: 0, reorder: 0 })
    // After a partition, an old connection can be dead until something is sent over it. Without a working connection, a
    // node gets no news.
    await this.#net.until('connections stand', 12_000, () =>
      this.#nodes.every(({ id, transport }) =>
        this.#nodes.every((other) => other.id === id || transport.neighbours().includes(other.id)),
      ),
    )
    await this.#net.run(3 * OPTIONS.broadcastPeriodMs)
    this.#witness.expectSafe()
  }

  /** Expects that every node shows all entries of open monitors, and no others. */
  expectAllShown(): void {
    let open = 0
    for (const monitors of this.#monitors.values()) open += monitors.length
    for (const { tracker } of this.#nodes)
      expect(TOPICS.map((topic) => tracker.list(topic).length)).toEqual(TOPICS.map(() => open))
  }

  async #run(): Promise<void> {
    await this.#net.run(this.#random.between(0, 4_000))
    this.#witness.expectSafe()
  }

  #write(node: SimNode): void {
    if (!node.alive) return
    const monitors = this.#monitors.get(node) ?? []
    this.#monitors.set(node, monitors)
    const draw = this.#random.next()
    const monitor = monitors[Math.floor(this.#random.next() * monitors.length)]
    if (monitor === undefined || draw < 0.4) {
      const fresh = new Monitor()
      monitors.push(fresh)
      for (const topic of TOPICS) node.tracker.track(fresh, topic, 'key', { at: this.#net.clock.now() })
    } else if (draw < 0.8) {
      node.tracker.update(monitor, this.#pick(TOPICS), 'key', { at: this.#net.clock.now() })
    } else {
      monitors.splice(monitors.indexOf(monitor), 1)
      monitor.close()
    }
  }

  #partition(): void {
    const side = this.#nodes.filter(() => this.#random.chance(0.5))
    const others = this.#nodes.filter((node) => !side.includes(node))
    if (side.length > 0 && others.length > 0) this.#net.partition(side, others)
  }

  async #end(node: SimNode): Promise<void> {
    if (!node.alive) return
    this.#monitors.delete(node)
    if (this.#random.chance(0.3)) await this.#net.settle(node.close())
    else node.crash()
    if (this.#random.chance(0.5)) await this.#restart(node)
  }

  async #restart(node: SimNode): Promise<void> {
    await node.restart({ sameIdentity: this.#random.chance(0.7) })
    this.#witness.watch(node)
  }

  #stall(node: SimNode): void {
    if (!node.alive) return
    const ms = this.#random.between(100, 15_000)
    node.stall(ms)
    this.#stalledUntil = Math.max(this.#stalledUntil, this.#net.clock.now() + ms)
  }

  #pick<T>(from: readonly T[]): T {
    return from[Math.floor(this.#random.next() * from.length)] as T
  }
}
