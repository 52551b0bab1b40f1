import { readdirSync } from 'node:fs'
import { connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { MARKER } from '../../../../src/transports/libp2p/stack/marker.ts'
import { effort } from '../../../support/effort.ts'
import { heapUsed } from '../../../support/heap-used.ts'
import { waitFor } from '../../../support/wait-for.ts'
import { createDefault, Recorder, until } from '../harness.ts'

/** Set `ROLLCALL_TEST_SOCKETS` for a longer run. */
const COUNT = Number(process.env['ROLLCALL_TEST_SOCKETS'] ?? effort(6_000, 2_000))
const AT_ONCE = 20
const descriptors = (): number => readdirSync('/proc/self/fd').length

async function start() {
  const { transport } = await createDefault({
    secret: 'the secret of this test',
    maxHandshakesPerSecond: 10_000,
  })
  const echo = async (channel: Parameters<Recorder['channelOpened']>[2]) => {
    for await (const message of channel.messages) await channel.send(message)
  }
  const events = Object.assign(new Recorder(), {
    channelOpened: (...[, , channel]: Parameters<Recorder['channelOpened']>) =>
      void echo(channel).catch(() => undefined),
    problem: () => undefined,
  })
  await transport.start(events)
  onTestFinished(() => transport.stop())
  return transport
}

test.runIf(process.platform === 'linux').for(['members', 'strangers'])(
  'the sockets of %s leave memory and descriptors level',
  { timeout: 1_800_000 },
  async (kind, { annotate }) => {
    const [a, b] = [await start(), await start()]
    b.learn(a.id, a.addresses())
    await until('they are neighbours', () => a.neighbours().length + b.neighbours().length === 2)
    const port = Number(a.addresses()[0]!.split('/')[4])
    const member = async (number: number) => {
      const [from, to] = number % 2 ? [a, b] : [b, a]
      const channel = await from.openSocket!(to.id, new AbortController().signal)
      await channel.send(Uint8Array.of(7))
      expect((await channel.messages[Symbol.asyncIterator]().next()).value).toEqual(Uint8Array.of(7))
      channel.abort(new Error('done'))
    }
    // A member keeps a key open, so that the strangers get as far as the handshake.
    const stranger = (number: number) =>
      number % AT_ONCE === 0
        ? member(number)
        : new Promise((closed) => {
            const bytes = [MARKER.subarray(0, 5), MARKER, Buffer.concat([MARKER, Buffer.alloc(300, 22)])][
              number % 3
            ]!
            connect(port, '127.0.0.1')
              .on('error', () => undefined)
              .on('close', closed)
              .resume()
              .end(bytes)
          })
    const run = async (count: number) => {
      for (let done = 0; done < count; done += AT_ONCE)
        await Promise.all(
          Array.from({ length: AT_ONCE }, (_, at) => (kind === 'members' ? member : stranger)(at)),
        )
    }
    const before = descriptors()
    await run(2_000)
    const heap = await heapUsed()
    await run(COUNT)
    await waitFor(() => expect(descriptors()).toBeLessThanOrEqual(before))
    const grown = (await heapUsed()) - heap
    await annotate(
      `${COUNT} sockets of ${kind}: the heap grew by ${grown} bytes, RSS ${process.memoryUsage.rss() >> 20} MiB`,
    )
    expect(grown).toBeLessThan(1_000_000)
  },
)
