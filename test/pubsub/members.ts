import { createPubSub, type PubSub, type PubSubMessage, type PubSubOptions } from '../../src/pubsub/index.ts'
import {
  cluster,
  simulate,
  type ClusterOptions,
  type SimNode,
  type SimulatedNetwork,
} from '../../src/testing/index.ts'
import { localNodeOf } from '../../src/tracker/local-node.ts'
import type { PubSubLoss } from '../../src/tracker/pubsub-port.ts'

export const TOPIC = 'room'

/** A pubsub with a subscriber of `TOPIC`. */
export interface Listening {
  readonly node: SimNode
  readonly pubsub: PubSub
  readonly messages: PubSubMessage[]
  /** The payloads, and `gap <sender>` for each such event, in the order in which they came. */
  readonly seen: unknown[]
}

export function listen(node: SimNode, options: PubSubOptions = {}): Listening {
  const listening: Listening = { node, pubsub: createPubSub(node.registry, options), messages: [], seen: [] }
  listening.pubsub.on('gap', (gap) => listening.seen.push(`gap ${gap.node}`))
  if (options.publishOnly !== true)
    listening.pubsub.subscribe(TOPIC, (message) => {
      listening.messages.push(message)
      listening.seen.push(message.payload)
    })
  return listening
}

type Several<Item> = [Item, Item, Item, ...Item[]]

/** A cluster whose nodes are all ready members. */
export async function members(count: number, options: ClusterOptions, pubsub: PubSubOptions = {}) {
  const all = (await cluster(count, options)).map((node) => listen(node, pubsub))
  await options.net.settle(Promise.all(all.map((each) => each.pubsub.whenReady())))
  return all as Several<Listening>
}

/** A test with two members, 2 ms apart. By default they have the option `subscribedOnly`. */
export const withPair =
  (
    scenario: (a: Listening, b: Listening, net: SimulatedNetwork) => Promise<void>,
    options: PubSubOptions = { subscribedOnly: true },
  ) =>
  () =>
    simulate({ seed: 1, delayMs: [2, 2] }, async (net) => {
      const [a, b] = await members(2, { net }, options)
      await net.run(3_000)
      await scenario(a, b, net)
    })

/** The number of messages that have reached the node, with a subscriber or without. */
export const arrivedAt = ({ node }: Listening): number => node.tracker.diagnostics().pubsub.received

export function subscribe({ pubsub }: Listening, topic: string): unknown[] {
  const seen: unknown[] = []
  pubsub.subscribe(topic, ({ payload }) => seen.push(payload))
  return seen
}

/** Whether a message for this topic travels. */
export async function isSent(from: Listening, to: Listening, topic: string): Promise<boolean> {
  const before = arrivedAt(to)
  from.pubsub.publish(topic, 0)
  await from.node.net.settle(from.pubsub.flush())
  return arrivedAt(to) > before
}

export const numbers = (count: number, first = 0): number[] =>
  Array.from({ length: count }, (_, i) => first + i)

export function publishAll({ pubsub }: Listening, payloads: readonly number[]): void {
  for (const payload of payloads) pubsub.publish(TOPIC, payload)
}

export const linksOf = ({ node }: Listening) => localNodeOf(node.tracker).pubsub.links()

/** The losses that the node reports from now on. */
export function lossesOf({ node }: Listening): PubSubLoss[] {
  const losses: PubSubLoss[] = []
  localNodeOf(node.tracker).pubsub.lossListeners.add((loss) => losses.push(loss))
  return losses
}

/** On the clock of the node, each message takes a listener longer than one turn may last. */
export function slowDown(
  { node: { clock }, pubsub }: Pick<Listening, 'node' | 'pubsub'>,
  topic = TOPIC,
  ms = 3,
): void {
  const now = clock.now.bind(clock)
  let busyUntil = 0
  clock.now = () => Math.max(now(), busyUntil)
  pubsub.subscribe(topic, () => {
    busyUntil = clock.now() + ms
    clock.stall(0)
  })
}
