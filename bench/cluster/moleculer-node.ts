import { ServiceBroker } from 'moleculer'
import { monotonicNow, serve } from '../../test/processes/child-protocol.ts'

// A node of Moleculer with its TCP transporter, its default periods and one service. It answers like `built-node.ts`.

const HOST = '127.0.0.1'

/** The part of Moleculer's list of nodes that is used here. Its own types do not describe it. */
interface Nodes {
  readonly localNode: { hostname: string }
  toArray(): { readonly available: boolean; readonly services: readonly { readonly name: string }[] }[]
}

let filledAt: number | undefined
let downs = 0

const commands = {
  /** Returns when the node was up. */
  async open(seedPort: number, isSeed: boolean, count: number): Promise<number> {
    // UDP discovery would leave the loopback interface.
    const options = isSeed ? { port: seedPort } : { urls: [`${HOST}:${seedPort}/seed`] }
    const broker = new ServiceBroker({
      nodeID: isSeed ? 'seed' : `node-${process.pid}`,
      logger: false,
      transporter: { type: 'TCP', options: { udpDiscovery: false, ...options } },
    })
    const nodes = broker.registry.nodes as Nodes
    // Otherwise, others would connect to the name of this host.
    nodes.localNode.hostname = HOST
    broker.createService({ name: `service-${process.pid}`, actions: { call: () => undefined } })
    broker.localBus.on('$node.disconnected', () => downs++)
    broker.localBus.on('$services.changed', () => {
      const serving = nodes
        .toArray()
        .filter(
          ({ available, services }) => available && services.some(({ name }) => name.startsWith('service-')),
        )
      if (serving.length === count) filledAt ??= monotonicNow()
    })
    await broker.start()
    return monotonicNow()
  },

  result: (): { filledAt: number | undefined; downs: number } => ({ filledAt, downs }),
}

export type MoleculerCommands = typeof commands

serve(commands)
