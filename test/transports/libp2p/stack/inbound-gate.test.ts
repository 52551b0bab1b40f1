import { connect } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { endpointOf } from '../../../../src/transports/libp2p/addresses.ts'
import { createDefault, Recorder, until } from '../harness.ts'

const CONNECTIONS = 10
const PER_SECOND = 2
/** The rate limiter lets the connections of two seconds through at once, see `RateLimiter`. */
const BURST = 2 * PER_SECOND
/** Connections of a cluster that starts on one machine. */
const STARTING = 40
/** How long each turn of the event loop takes on a busy node. */
const TURN_MS = 10
/** The first message of a handshake. libp2p answers with the same text. */
const HELLO = '\u0013/multistream/1.0.0\n'

test('a busy node admits a connection in each turn of its event loop, so that a cluster can start on one machine', async () => {
  const { transport } = await createDefault({})
  onTestFinished(() => transport.stop())
  await transport.start(new Recorder())
  const endpoint = endpointOf(transport.addresses()[0]!)!
  const waiting = new Set(Array.from({ length: STARTING }, () => connect(endpoint)))
  for (const socket of waiting) {
    onTestFinished(() => void socket.destroy())
    socket.on('error', () => undefined)
    socket.write(HELLO)
    socket.once('data', () => waiting.delete(socket))
  }
  let turns = 0
  for (; waiting.size > 0; turns++) {
    const until = performance.now() + TURN_MS
    while (performance.now() < until);
    await setImmediate()
  }
  // Each answer also takes some turns.
  expect(turns).toBeLessThan(1.5 * STARTING)
})

test('maxHandshakesPerSecond: when one address opens connections faster than this, their handshakes wait', async () => {
  const { transport } = await createDefault({ maxHandshakesPerSecond: PER_SECOND })
  onTestFinished(() => transport.stop())
  await transport.start(new Recorder())
  const { host, port } = endpointOf(transport.addresses()[0]!)!
  const since = performance.now()
  const answeredAfterMs: number[] = []
  for (let count = 0; count < CONNECTIONS; count++) {
    const socket = connect({ host, port }, () => socket.write(HELLO))
    onTestFinished(() => void socket.destroy())
    socket.on('error', () => undefined)
    socket.once('data', () => answeredAfterMs.push(performance.now() - since))
  }
  await until('all were answered', () => answeredAfterMs.length === CONNECTIONS)
  for (const [index, ms] of answeredAfterMs.entries()) {
    // Timers may fire one ms early.
    expect(ms).toBeGreaterThan(((index + 1 - BURST) / PER_SECOND) * 1_000 - 20)
  }
})
