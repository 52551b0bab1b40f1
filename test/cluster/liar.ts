import type { NodeId } from '../../src/core/frame.ts'
import { RollcallError } from '../../src/base/errors.ts'
import { simAddress, type SeededRandom, type SimulatedNetwork } from '../../src/testing/index.ts'
import type { Channel } from '../../src/tracker/ports.ts'
import type { MemoryTransport } from '../../src/testing/memory/transport.ts'
import { decodeGossip, encodeBeat, encodeHint } from '../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import { decodeProbeMessage, encodeProbeMessage, type ProbeMessage } from '../../src/wire/probe-message.ts'
import { RecentMetas } from '../../src/wire/recent-metas.ts'
import { encodeChunks, encodeHeads, encodeWants, type SignedFrame } from '../../src/wire/split.ts'
import { decodeSyncMessage, encodeSyncMessage, type Want } from '../../src/wire/sync-message.ts'
import { offerOf, type Owner } from '../hostile/signed-frames.ts'
import { Lies } from './lies.ts'

const { maxFrameBytes } = WIRE_LIMITS
/** Far more parts than any list needs. */
const ENDLESS = 100

/**
 * A member of a simulated cluster that has its own implementation of the protocol, and lies at random. It also forwards
 * gossip of others late, repeatedly, or never.
 */
export class Liar implements Owner {
  readonly id = 'liar'
  readonly address = simAddress('liar')
  readonly #clock: SimulatedNetwork['clock']
  readonly #random: SeededRandom
  readonly #transport: MemoryTransport
  readonly #lies: Lies

  /** @param victims - names of the honest nodes */
  constructor(net: SimulatedNetwork, victims: readonly string[]) {
    const { id, address } = this
    const join = victims.map(simAddress)
    this.#clock = net.clock
    this.#random = net.random.fork('liar')
    this.#transport = net.transport({ id, address, join, clock: net.clock })
    this.#lies = new Lies(this.#random, this, victims)
    for (const victim of join) net.setFaults(address, victim, { repeat: 0.2, reorder: 0.2, strayMs: 60_000 })
  }

  readonly sign = (text: string): string => this.#transport.sign(text)

  start(): Promise<void> {
    return this.#transport.start({
      gossip: (author, _, message) => this.#hear(author, message),
      channelOpened: (_, purpose, channel) =>
        this.#talk(purpose === 'probe' ? this.#answerProbes(channel) : this.#sync(channel)),
      connected: () => undefined,
      disconnected: () => undefined,
      dead: () => undefined,
      unreachable: () => undefined,
      notSubscribed: () => Promise.resolve(),
      problem: () => undefined,
    })
  }

  stop(): Promise<void> {
    return this.#transport.stop()
  }

  /** Tells some lies. */
  act(): void {
    const draw = this.#random.next()
    if (draw < 0.3) this.#publish()
    else if (draw < 0.4) this.#talk(this.#probe())
    else this.#talk(this.#open('sync').then((channel) => this.#sync(channel)))
  }

  /** Runs a conversation until the other side, or the liar, ends it. */
  #talk(conversation: Promise<void>): void {
    conversation.catch((error: unknown) => {
      if (!(error instanceof RollcallError)) throw error
    })
  }

  #open(purpose: 'sync' | 'probe'): Promise<Channel> {
    const peer = this.#random.pick(['', ...this.#transport.neighbours()])
    return this.#transport.open(peer, purpose, new AbortController().signal)
  }

  #hear(owner: NodeId, message: Uint8Array): boolean {
    const gossip = decodeGossip(message, WIRE_LIMITS)
    if (gossip.kind === 'beat') this.#lies.remember({ owner, frame: gossip, head: gossip.head })
    return this.#random.chance(0.7)
  }

  #publish(): void {
    if (this.#random.chance(0.2)) {
      const node = this.#lies.victim()
      const [incarnation] = this.#lies
        .signed()
        .flatMap(({ owner, head }) => (owner === node ? head.incarnation : []))
      void this.#transport.publish(encodeHint({ node, incarnation: incarnation ?? 1, lost: true }))
      return
    }
    const { frame, head } = this.#random.pick([this.#lies.invented(this), ...this.#lies.signed()])
    const message = encodeBeat({ ...frame, head }, maxFrameBytes)
    if (message !== undefined) void this.#transport.publish(this.#mangle(message))
  }

  async #sync(channel: Channel): Promise<void> {
    const isHonest = this.#random.chance(0.3)
    const frames = this.#lies.signed()
    if (!isHonest && this.#random.chance(0.3)) frames.push(this.#lies.forged())
    const heads = frames.map((frame) => offerOf(frame, this.#random.pick([0, 1_000, 1e9])))
    if (!isHonest && this.#random.chance(0.05)) {
      const endless = encodeSyncMessage({ kind: 'heads', heads, more: true })
      await this.#say(channel, Array<Uint8Array>(ENDLESS).fill(endless))
    }
    const send = isHonest
      ? async (messages: Iterable<Uint8Array>) => {
          for (const message of messages) await channel.send(message)
        }
      : (messages: Iterable<Uint8Array>) => this.#say(channel, messages)
    await send(encodeHeads(heads, maxFrameBytes))

    const wanted: Want[] = []
    const recent = new RecentMetas()
    for await (const bytes of channel.messages) {
      const message = decodeSyncMessage(bytes, WIRE_LIMITS, recent)
      if (message.kind === 'done') break
      if (message.kind === 'chunk' && message.head !== undefined)
        this.#lies.remember({ owner: message.owner, frame: message, head: message.head })
      if (message.kind === 'heads') {
        const wants = message.heads.map(({ owner }) => ({ owner, incarnation: 0, version: 0 }))
        const later = isHonest ? [] : [this.#random.pick([...this.#lies.signed(), this.#lies.forged()])]
        await send(encodeWants(wants, this.#random.chance(0.5) ? later : [], maxFrameBytes))
      }
      if (message.kind !== 'wants') continue
      wanted.push(...message.wants)
      if (message.more) continue
      for (const frame of frames.filter(({ owner }) => wanted.some((want) => want.owner === owner)))
        await send(
          encodeChunks(isHonest ? frame : this.#distort(frame), this.#random.pick([300, maxFrameBytes])),
        )
      await send([encodeSyncMessage({ kind: 'done' })])
    }
    await channel.close()
  }

  #distort(frame: SignedFrame): SignedFrame {
    return this.#random.chance(0.7) ? this.#lies.altered(frame) : this.#lies.forged()
  }

  /** Sends messages, and loses, repeats, delays or breaks some of them. */
  async #say(channel: Channel, messages: Iterable<Uint8Array>): Promise<void> {
    for (const message of messages) {
      const draw = this.#random.next()
      if (draw < 0.02) continue
      if (draw < 0.04) await channel.send(message)
      if (draw < 0.1) await this.#wait()
      await channel.send(this.#mangle(message))
    }
  }

  #wait(): Promise<void> {
    return new Promise((resolve) => this.#clock.setTimer(resolve, this.#random.between(0, 12_000)))
  }

  /** Changes a byte of some messages. */
  #mangle(message: Uint8Array): Uint8Array {
    if (!this.#random.chance(0.05)) return message
    const mangled = message.slice()
    mangled[Math.floor(this.#random.next() * message.length)] = Math.floor(this.#random.next() * 256)
    return mangled
  }

  async #probe(): Promise<void> {
    const channel = await this.#open('probe')
    const number = 1
    const node = this.#lies.victim()
    const questions: ProbeMessage[] = [
      { kind: 'ping', number },
      { kind: 'pong', number },
      { kind: 'pingRequest', number, node },
      { kind: 'proofRequest', number, node, nonce: 'lie' },
    ]
    await this.#say(channel, questions.map(encodeProbeMessage))
    await this.#wait()
    await channel.close()
  }

  async #answerProbes(channel: Channel): Promise<void> {
    for await (const bytes of channel.messages) {
      const { kind, number } = decodeProbeMessage(bytes)
      const answers = {
        ping: { kind: 'pong', number },
        pingRequest: { kind: 'pingResult', number, alive: this.#random.chance(0.5) },
        proofRequest: { kind: 'proof', number, signature: this.sign('lie') },
      } as const
      if (kind === 'ping' || kind === 'pingRequest' || kind === 'proofRequest')
        await this.#say(channel, [encodeProbeMessage(answers[kind])])
    }
  }
}
