import { onTestFinished } from 'vitest'
import { haveMet, simAddress, SimNode, SimulatedNetwork } from '../../src/testing/index.ts'

const SEEDS = 3
/** By then all connections are open, and the heartbeats are as rare as they get. */
const SETTLE_MS = 90_000
/** Longer than `downPeriodMs` and `maxBackoffMs`, so that the repairs after an event count too. */
const AFTER_MS = 45_000
/** A rollout goes on after this time, even if its new nodes are not ready. */
const READY_WITHIN_MS = 300_000

/** A settled cluster with three seeds. It counts what a hang or a rollout costs. */
export class Fleet {
  /** All that were ever started. */
  readonly nodes: SimNode[] = []
  readonly net: SimulatedNetwork
  falseDowns = 0
  messages = 0
  #cpuShare = Infinity
  #hung: SimNode | undefined

  private constructor(seed: number) {
    this.net = new SimulatedNetwork({ seed, realistic: true, logLimit: 1, record: [] })
    onTestFinished(() => this.net.end())
  }

  /** @param cpuShare - the part of a core that each node has once the cluster has settled */
  static async settled(size: number, seed: number, cpuShare = Infinity): Promise<Fleet> {
    const fleet = new Fleet(seed)
    while (fleet.nodes.length < size) await fleet.#start()
    await fleet.net.run(SETTLE_MS)
    if (!haveMet(fleet.nodes)) throw fleet.net.failure('the cluster has not formed')
    fleet.#cpuShare = cpuShare
    for (const node of fleet.nodes) fleet.#limitCpu(node)
    fleet.falseDowns = fleet.messages = 0
    return fleet
  }

  get running(): SimNode[] {
    return this.nodes.filter(({ alive }) => alive)
  }

  /** One node hangs until it is down, and then returns. */
  async hang(): Promise<void> {
    this.#hung = this.nodes.at(-1)!
    this.#hung.stall(AFTER_MS)
    await this.net.run(AFTER_MS)
    this.#hung = undefined
    await this.net.run(AFTER_MS)
  }

  /** Replaces all but the seeds, a quarter at a time. The old nodes stop when the new ones are ready. */
  async rollout(): Promise<void> {
    const { net } = this
    for (const batch of this.#quarters()) {
      await net.run(5_000)
      const ready: Promise<unknown>[] = []
      while (ready.length < batch.length) ready.push((await this.#start()).registry.whenReady())
      const limit = new Promise<void>((resolve) => void net.clock.setTimer(resolve, READY_WITHIN_MS))
      await net.settle(Promise.race([Promise.all(ready), limit]), 2 * READY_WITHIN_MS)
      for (const node of batch) void node.close()
    }
    await net.run(AFTER_MS)
  }

  /** The same on a fixed schedule. So it lasts as long in a slow cluster as in a fast one, and their messages can be compared. */
  async timedRollout(): Promise<void> {
    for (const [index, batch] of this.#quarters().entries()) {
      if (index > 0) await this.net.run(15_000)
      for (let count = batch.length; count > 0; count--) await this.#start()
      await this.net.run(20_000)
      for (const node of batch) void node.close()
    }
    await this.net.run(AFTER_MS)
  }

  #quarters(): SimNode[][] {
    const [old, size] = [this.nodes.slice(SEEDS), Math.ceil(this.nodes.length / 4)]
    return Array.from({ length: Math.ceil(old.length / size) }, (_, n) => old.slice(n * size, (n + 1) * size))
  }

  async #start(): Promise<SimNode> {
    const join = Array.from({ length: SEEDS }, (_, index) => simAddress(`n${index}`))
    const node = await SimNode.start({ net: this.net, name: `n${this.nodes.length}`, join, options: {} })
    const { registry, tracker, transport } = node
    this.nodes.push(node)
    this.#limitCpu(node)
    registry.register({ name: 'web', version: '1.0.0' })
    tracker.on('node_down', ({ node: { id } }) => {
      if (node.alive && id !== this.#hung?.id && this.running.some((each) => each.id === id))
        this.falseDowns++
    })
    const publish = transport.publish.bind(transport)
    transport.publish = (message) => {
      if (transport.neighbours().length > 0) this.messages++
      return publish(message)
    }
    return node
  }

  #limitCpu({ clock }: SimNode): void {
    if (this.#cpuShare < Infinity) clock.limitCpu(this.#cpuShare)
  }
}
