import { Uint8ArrayList } from 'uint8arraylist'
import { afterEach, describe, expect, test } from 'vitest'
import type { NodeLike } from '../../../src/transports/libp2p/stack/libp2p-node.ts'
import { createDefault, delay, pubsubOf, Recorder, until } from '../../transports/libp2p/harness.ts'
import { startVictim, type Victim } from './victim.ts'

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

/** Starts a victim, and a member that a test makes hostile. The victim cannot dial it, so they have one connection. */
async function startPair(): Promise<{ victim: Victim; attacker: NodeLike }> {
  const victim = await startVictim()
  cleanups.push(() => victim.end())
  const { transport, node } = await createDefault({ join: victim.addresses, advertise: '127.0.0.1:1' })
  cleanups.push(() => transport.stop())
  await transport.start(new Recorder())
  await until('the nodes are neighbours', async () => {
    return transport.neighbours().length === 1 && (await victim.state()).neighbours === 1
  })
  return { victim, attacker: node }
}

/** Makes yamux ignore answers to pings that it did not send. Otherwise it closes the connection. */
function ignorePingAnswers(connection: object): void {
  Object.assign(Reflect.get(connection, 'muxer') as object, { handlePingResponse: () => undefined })
}

/** Sends bytes on the gossip stream, as one RPC. Waits while the buffer of the stream is full. */
async function sendRpc(attacker: NodeLike, rpc: Uint8Array): Promise<void> {
  const [stream] = pubsubOf(attacker).streamsOutbound?.values() ?? []
  await until('the stream has room', () => {
    try {
      ;(stream as unknown as { push(bytes: Uint8Array): void }).push(rpc)
      return true
    } catch (error) {
      if (String(error).includes('buffer full')) return false
      throw error
    }
  })
}

/** A protobuf field that contains bytes. */
function field(number: number, body: Uint8Array): Uint8Array {
  const length: number[] = []
  let rest = body.length
  for (; rest > 127; rest >>>= 7) length.push((rest & 127) | 128)
  return Buffer.concat([Buffer.of((number << 3) | 2, ...length, rest), body])
}

/** Field numbers in the RPC of gossipsub. */
const SUBSCRIPTION = 1
const CONTROL = 3

/** Sends one message with many message ids, of two bytes each. */
async function sendMessageIds(attacker: NodeLike, bytes: number): Promise<void> {
  const ids = Buffer.alloc(bytes)
  // Each id is an empty field 2.
  for (let at = 0; at < ids.length; at += 2) ids[at] = (2 << 3) | 2
  await sendRpc(attacker, field(CONTROL, field(1, ids)))
}

const untilRefused = (victim: Victim): Promise<void> =>
  until('the message was refused', async () =>
    (await victim.state()).problems.some((problem) => problem.includes('ROLLCALL_FRAME_LIMIT')),
  )

describe('a member cannot exhaust the memory of another', () => {
  test('with endless subscriptions to new topics (CVE-2026-46679)', async () => {
    const { victim, attacker } = await startPair()
    const before = await victim.state()
    for (let rpc = 0; rpc < 200; rpc++) {
      const topics = Array.from({ length: 900 }, (_, n) => Buffer.from(`${'x'.repeat(60)}${rpc * 900 + n}`))
      const subscriptions = topics.map((topic) =>
        field(SUBSCRIPTION, Buffer.concat([Buffer.of(8, 1), field(2, topic)])),
      )
      await sendRpc(attacker, Buffer.concat(subscriptions))
      if (rpc % 10 === 0) await delay(5)
    }
    // The victim reads the messages in order. So it has read all of them when it refuses this last one.
    await sendMessageIds(attacker, 500_000)
    await untilRefused(victim)
    const after = await victim.state()
    expect(after.memoryMb - before.memoryMb).toBeLessThan(15)
  })

  test('with millions of message ids in one message', async () => {
    const { victim, attacker } = await startPair()
    const before = await victim.state()
    await sendMessageIds(attacker, 14_000_000)
    await untilRefused(victim)
    expect((await victim.state()).memoryMb - before.memoryMb).toBeLessThan(40)
  })

  test.each([
    ['a frame that never ends', 0, 0xffff_ffff, 60_000, 2_000],
    ['endless pings', 2, 1, 0, 500_000],
  ])('with %s', async (_what, type, length, bytes, frames) => {
    const { victim, attacker } = await startPair()
    const before = await victim.state()
    const [connection] = attacker.getConnections()
    ignorePingAnswers(connection!)
    const [stream] = connection!.streams
    const muxer = stream as unknown as { sendFrame(header: object, data: Uint8ArrayList): void }
    const streamID = type === 0 ? 9_999 : 0
    for (let frame = 0; frame < frames && connection!.status === 'open'; frame++) {
      muxer.sendFrame(
        { type, flag: type === 0 ? 0 : 1, streamID, length },
        new Uint8ArrayList(Buffer.alloc(bytes)),
      )
      if (frame % 100 === 0) await delay(1)
    }
    expect((await victim.state()).memoryMb - before.memoryMb).toBeLessThan(40)
    // The attacker may notice the close only after it has sent everything. It may even have connected again already.
    await until('the victim closed the connection', async () => {
      return connection!.status !== 'open' || (await victim.state()).neighbours === 0
    })
  })
})
