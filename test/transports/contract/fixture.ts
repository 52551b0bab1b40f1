import { afterEach, beforeEach, expect } from 'vitest'
import type { NodeId } from '../../../src/core/frame.ts'
import type { RollcallError } from '../../../src/base/errors.ts'
import type { Channel, ChannelPurpose, Transport, TransportEvents } from '../../../src/tracker/ports.ts'
import { startStopwatch } from '../../support/stopwatch.ts'

/** What the tests need from an implementation besides the port. Each test gets a new harness. */
export interface TransportHarness {
  /** Time-out of every condition, ms. */
  readonly deadlineMs: number
  /** The most data that a sender can send while the reader does not read: windows and buffers of both nodes. */
  readonly maxBufferedBytes: number
  /**
   * Creates a transport without starting it. The same `identity` gives the same node id. Without it, the id is new.
   */
  create(options: { readonly identity?: string; readonly join?: readonly string[] }): Promise<Transport>
  /** Resets every connection between two running transports. Both may dial again. */
  resetConnections(a: Transport, b: Transport): Promise<void>
  /**
   * Simulates kill -9: connections are reset, and the port is closed. The tests do not use the transport again.
   */
  crash(transport: Transport): Promise<void>
  /** Releases the resources of the harness. Called after all transports have stopped. */
  close(): Promise<void>
}

export interface Message {
  readonly author: NodeId
  readonly via: NodeId
  readonly text: string
  readonly bytes: Uint8Array
}

/** Records the events of a transport. `relay` decides which messages it forwards. */
export class Recorder implements TransportEvents {
  readonly messages: Message[] = []
  readonly channels: {
    readonly peer: NodeId
    readonly purpose: ChannelPurpose
    readonly channel: Channel
  }[] = []
  /** Connected and disconnected neighbours in order: '+id' and '-id'. */
  readonly links: string[] = []
  readonly deaths: NodeId[] = []
  /** Neighbours that opened a further connection. */
  readonly again: NodeId[] = []
  readonly problems: { readonly where: string; readonly error: RollcallError }[] = []
  /** Number of calls of any method. */
  calls = 0
  relay: (text: string) => boolean = () => true

  gossip(author: NodeId, via: NodeId, bytes: Uint8Array): boolean {
    this.calls += 1
    const text = decode(bytes)
    this.messages.push({ author, via, text, bytes })
    return this.relay(text)
  }

  notSubscribed(): Promise<void> {
    this.calls += 1
    return Promise.resolve()
  }

  channelOpened(peer: NodeId, purpose: ChannelPurpose, channel: Channel): void {
    this.calls += 1
    this.channels.push({ peer, purpose, channel })
  }

  connected(peer: NodeId): void {
    this.calls += 1
    this.links.push(`+${peer}`)
  }

  connectedAgain(peer: NodeId): void {
    this.calls += 1
    this.again.push(peer)
  }

  disconnected(peer: NodeId): void {
    this.calls += 1
    this.links.push(`-${peer}`)
  }

  unreachable(): void {
    this.calls += 1
  }

  dead(peer: NodeId): void {
    this.calls += 1
    this.deaths.push(peer)
  }

  problem(where: string, error: RollcallError): void {
    this.calls += 1
    this.problems.push({ where, error })
  }

  linksOf(peer: NodeId): string {
    return this.links
      .filter((link) => link.slice(1) === peer)
      .map((link) => link.charAt(0))
      .join('')
  }
}

export interface Node {
  readonly transport: Transport
  readonly events: Recorder
  readonly id: NodeId
}

export const encode = (text: string): Uint8Array => new TextEncoder().encode(text)
export const decode = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

const POLL_MS = 5

export const delay = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

async function until(
  what: string,
  deadlineMs: number,
  condition: () => boolean | Promise<boolean>,
): Promise<void> {
  const elapsedMs = startStopwatch()
  while (!(await condition())) {
    if (elapsedMs() > deadlineMs) throw new Error(`not within ${deadlineMs} ms: ${what}`)
    await delay(POLL_MS)
  }
}

/** Resolves when `value` has not changed for half a second. The sender is then blocked, not just slow. */
export async function waitUntilStable(value: () => number): Promise<number> {
  let last = value()
  let since = performance.now()
  while (performance.now() - since < 500) {
    await delay(POLL_MS)
    if (value() === last) continue
    last = value()
    since = performance.now()
  }
  return last
}

export async function readAll(channel: Channel): Promise<Uint8Array[]> {
  const read: Uint8Array[] = []
  for await (const message of channel.messages) read.push(message)
  return read
}

export async function codeOf(failing: Promise<unknown>): Promise<string> {
  try {
    await failing
  } catch (error) {
    return (error as RollcallError).code
  }
  return 'nothing was thrown'
}

export const never = (): AbortSignal => new AbortController().signal

/** Creates the nodes of a test and stops them afterwards. */
export type Fixture = ReturnType<typeof useFixture>

/** Call it inside `describe`: it registers hooks that create a harness for each test. */
export function useFixture(createHarness: () => Promise<TransportHarness>) {
  let harness: TransportHarness
  let transports: Transport[] = []

  beforeEach(async () => {
    harness = await createHarness()
  })

  afterEach(async () => {
    await Promise.all(transports.map((transport) => transport.stop()))
    transports = []
    await harness.close()
  })

  const wait = (what: string, condition: () => boolean | Promise<boolean>): Promise<void> =>
    until(what, harness.deadlineMs, condition)

  async function create(options: { identity?: string; join?: readonly string[] } = {}): Promise<Transport> {
    const transport = await harness.create(options)
    transports.push(transport)
    return transport
  }

  async function start(...join: readonly Node[]): Promise<Node> {
    const transport = await create({ join: join.flatMap((node) => node.transport.addresses()) })
    return startTransport(transport)
  }

  async function startTransport(transport: Transport): Promise<Node> {
    const events = new Recorder()
    await transport.start(events)
    return { transport, events, id: transport.id }
  }

  const areNeighbours = (a: Node, b: Node): boolean =>
    a.transport.neighbours().includes(b.id) && b.transport.neighbours().includes(a.id)

  const untilNeighbours = (a: Node, b: Node): Promise<void> =>
    wait('two nodes are neighbours', () => areNeighbours(a, b))

  /** Two neighbours. */
  async function pair(): Promise<[Node, Node]> {
    const a = await start()
    const b = await start(a)
    await untilNeighbours(a, b)
    return [a, b]
  }

  /** Three nodes in a line, a–b–c. a and c do not know each other. */
  async function line(): Promise<[Node, Node, Node]> {
    const b = await start()
    const a = await start(b)
    const c = await start(b)
    await untilNeighbours(a, b)
    await untilNeighbours(b, c)
    return [a, b, c]
  }

  let round = 0

  /** Publishes until the condition holds, because gossip may lose single messages. */
  async function publishUntil(node: Node, text: string, what: string, done: () => boolean): Promise<void> {
    await wait(what, async () => {
      round += 1
      await node.transport.publish(encode(`${text} ${round}`))
      await delay(20)
      return done()
    })
  }

  const countOf = (node: Node, text: string): number =>
    node.events.messages.filter((message) => message.text.startsWith(text)).length

  /** Opens a channel and returns both ends. */
  async function channel(
    from: Node,
    to: Node,
    purpose: ChannelPurpose = 'sync',
  ): Promise<[Channel, Channel]> {
    const before = to.events.channels.length
    const near = await from.transport.open(to.id, purpose, never())
    await wait('the peer sees the channel', () => to.events.channels.length > before)
    const far = to.events.channels[before]!
    expect([far.peer, far.purpose]).toEqual([from.id, purpose])
    return [near, far.channel]
  }

  return {
    create,
    start,
    startTransport,
    untilNeighbours,
    pair,
    line,
    wait,
    publishUntil,
    countOf,
    channel,
    resetConnections: (a: Transport, b: Transport) => harness.resetConnections(a, b),
    crash: (transport: Transport) => harness.crash(transport),
    maxBufferedBytes: () => harness.maxBufferedBytes,
  }
}
