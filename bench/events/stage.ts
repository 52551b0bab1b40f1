import type * as testing from '../../src/testing/index.ts'
import type { SimNode, SimulatedNetwork } from '../../src/testing/index.ts'

/** The module `rollcall/testing` of any version. */
export type Testing = typeof testing

export interface Setup {
  readonly size: number
  readonly seed: number
  /** The part of a core that each node has once the cluster has settled. */
  readonly cpuShare: number
}

/** Times are in seconds. Less is better for all figures. */
export type Figures = Record<string, number>

const SEEDS = 3
/** By then all connections are open, and the heartbeats are as rare as they get. */
const SETTLE_MS = 90_000
const STEP_MS = 100

/** A settled cluster in which an event is played. It counts what the event costs. */
export class Stage {
  readonly net: SimulatedNetwork
  /** All that were ever started. The first ones are the seeds. */
  readonly nodes: SimNode[] = []
  /** Whether an observer has a reason to take a running node down. */
  isOutOfReach: (observer: SimNode, node: SimNode) => boolean = () => false
  readonly #testing: Testing
  #cpuShare = Infinity
  #counts = { 'false downs': 0, messages: 0, packets: 0, dials: 0 }

  private constructor(module: Testing, seed: number) {
    this.#testing = module
    this.net = new module.SimulatedNetwork({ seed, realistic: true, logLimit: 1, record: [] })
  }

  static async play(
    module: Testing,
    { size, seed, cpuShare }: Setup,
    event: (stage: Stage) => Promise<Figures>,
  ): Promise<Figures> {
    const stage = new Stage(module, seed)
    const { net, nodes } = stage
    // A tap cannot tell a dial from other control messages.
    const network = module.MemoryNetwork.prototype
    const dial = Reflect.get(network, 'dial')
    network.dial = function (request) {
      stage.#counts.dials++
      return dial.call(this, request)
    }
    try {
      while (nodes.length < size) await stage.start()
      await net.run(SETTLE_MS)
      if (!module.haveMet(nodes)) throw net.failure('the cluster has not formed')
      stage.#cpuShare = cpuShare
      for (const node of nodes) stage.#limitCpu(node)
      stage.#counts = { 'false downs': 0, messages: 0, packets: -stage.#packets, dials: 0 }
      const figures = await event(stage)
      return { ...figures, ...stage.#counts, packets: (stage.#counts.packets + stage.#packets) / size }
    } finally {
      network.dial = dial
      net.end()
    }
  }

  get #packets(): number {
    const { gossip, sync, probe, control } = this.net.traffic
    return gossip.messages + sync.messages + probe.messages + control.messages
  }

  get running(): SimNode[] {
    return this.nodes.filter(({ alive }) => alive)
  }

  get withoutSeeds(): SimNode[] {
    return this.nodes.slice(SEEDS)
  }

  /** Starts a node with one service. It joins the seeds, unless it has gateways. */
  async start(gateways?: readonly SimNode[]): Promise<SimNode> {
    const { SimNode: Node, simAddress } = this.#testing
    const join =
      gateways?.map(({ address }) => address) ??
      Array.from({ length: SEEDS }, (_, index) => simAddress(`n${index}`))
    const node = await Node.start({ net: this.net, name: `n${this.nodes.length}`, join, options: {} })
    const { registry, tracker, transport } = node
    this.nodes.push(node)
    this.#limitCpu(node)
    registry.register({ name: 'web', version: '1.0.0' })
    tracker.on('node_down', ({ node: { id } }) => {
      const other = this.running.find((each) => each.id === id)
      if (node.alive && other !== undefined && !this.isOutOfReach(node, other)) this.#counts['false downs']++
    })
    const publish = transport.publish.bind(transport)
    transport.publish = (message) => {
      if (transport.neighbours().length > 0) this.#counts.messages++
      return publish(message)
    }
    return node
  }

  /** Runs for `ms`, and returns when each condition first held. One that never held gets the whole time. */
  async time(ms: number, conditions: Readonly<Record<string, () => boolean>>): Promise<Figures> {
    const times = Object.fromEntries(Object.keys(conditions).map((name) => [name, ms / 1_000]))
    const open = new Map(Object.entries(conditions))
    for (let passedMs = STEP_MS; passedMs <= ms; passedMs += STEP_MS) {
      await this.net.run(STEP_MS)
      for (const [name, holds] of open) {
        if (!holds()) continue
        times[name] = passedMs / 1_000
        open.delete(name)
      }
    }
    return times
  }

  #limitCpu({ clock }: SimNode): void {
    if (this.#cpuShare < Infinity) clock.limitCpu(this.#cpuShare)
  }
}
