import { EventEmitter } from 'node:events'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { guardSocket } from '../../src/presence/index.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const KIB = 1024

function guarded(pingPeriodMs = 15_000) {
  const socket = Object.assign(new EventEmitter(), {
    readyState: 1,
    bufferedAmount: 0,
    send: vi.fn(),
    ping: vi.fn<(data?: string) => void>(),
    terminate: vi.fn(() => void socket.emit('close')),
  })
  // The tests count the bytes between two pings, to which heartbeats would add.
  const send = guardSocket(socket, { pingPeriodMs, heartbeat: false })
  const wait = () => vi.advanceTimersByTime(pingPeriodMs)
  /** Answers one of the pings, by default the last one. */
  const answer = (index = -1) => socket.emit('pong', Buffer.from(socket.ping.mock.calls.at(index)![0] ?? ''))
  /** Periods until the socket ends, if the client answers no more. */
  const lifetime = () => {
    let periods = 0
    for (; socket.terminate.mock.calls.length === 0 && periods < 100; periods++) wait()
    return periods
  }
  return { socket, send, wait, answer, lifetime }
}

const message = (kib: number) => ({ json: 'x'.repeat(kib * KIB) })

test.each([
  ['x', 255 * KIB, 2],
  ['x', 1024 * KIB, 6],
  ['ä', 512 * KIB, 6],
])('a client that is sent %s %i times may be silent for %i periods', (letter, count, periods) => {
  const { socket, send, lifetime } = guarded()
  const json = letter.repeat(count)
  send({ json })
  send({ json: 'x'.repeat(40 * KIB) })
  expect(socket.send.mock.calls[0]).toEqual([json])
  expect(lifetime()).toBe(periods)
})

test.each([
  [1, 2, 6],
  [1, 6, 2],
  [3, 6, 6],
])(
  'after %i MiB in single messages and %i periods whose pongs name no ping, a client has %i periods',
  (count, answered, periods) => {
    const { socket, send, wait, lifetime } = guarded()
    for (let sent = 0; sent < count; sent++) send({ json: 'x'.repeat(1024 * KIB) })
    for (let period = 0; period < answered; period++) {
      wait()
      socket.emit('pong')
    }
    expect(lifetime()).toBe(periods)
  },
)

test('short messages before a long one put off the time at which it is loaded', () => {
  const { socket, send, wait, lifetime } = guarded()
  for (let sent = 0; sent < 20; sent++) send({ json: 'x'.repeat(128 * KIB) })
  send({ json: 'x'.repeat(1024 * KIB) })
  for (let period = 0; period < 9; period++) {
    wait()
    socket.emit('pong')
  }
  expect(lifetime()).toBe(6)
})

test('a ping follows each 32 KiB of short messages, while the socket is open', () => {
  const { socket, send } = guarded()
  for (let count = 0; count < 9; count++) send({ json: 'x'.repeat(8 * KIB) })
  socket.readyState = 2
  send({ json: 'x'.repeat(32 * KIB) })
  expect(socket.ping).toHaveBeenCalledTimes(2)
})

test('the time for a long message ends when a ping after it is answered, however busy the room is', () => {
  const { send, answer, lifetime } = guarded()
  send(message(2_048))
  for (let sent = 0; sent < 100; sent++) send(message(20))
  answer(0)
  expect(lifetime()).toBe(2)
})

test('a ping has data only while a long message is unconfirmed', () => {
  const { socket, send, wait, answer } = guarded()
  wait()
  answer()
  for (const kib of [64, 1_024]) send(message(kib))
  wait()
  answer()
  wait()
  expect(socket.ping.mock.calls.map(([data]) => data !== undefined)).toEqual([
    false,
    false,
    true,
    true,
    false,
  ])
})

test('each long message keeps its time until its own ping is answered', () => {
  const { send, answer, lifetime } = guarded()
  for (const kib of [2_048, 1_024, 512]) send(message(kib))
  answer(0)
  expect(lifetime()).toBe(6)
})

test.each(['', '9', 'rollcall 1'])(
  'the pong %j, which answers no ping after a long message, leaves its time',
  (data) => {
    const { socket, send, lifetime } = guarded()
    send(message(32))
    send(message(1_024))
    socket.emit('pong', Buffer.from(data))
    expect(lifetime()).toBe(6)
  },
)

test('the time for a long message also ends in a busy room if the pongs name no ping', () => {
  const { socket, send, wait, lifetime } = guarded()
  send(message(1_024))
  for (let period = 0; period < 6; period++) {
    for (let sent = 0; sent < 20; sent++) send(message(20))
    wait()
    socket.emit('pong')
  }
  expect(lifetime()).toBe(2)
})

test.each([
  [1_000, 1_024, 62],
  [5_000, 1_024, 70],
  [5_000, 200, 20],
  [1_000, 65, 5],
  [1_000, 64, 2],
  [60_000, 1_024, 360],
])('with a period of %i ms, a client that is sent %i KiB has %i s', (periodMs, kib, seconds) => {
  const { send, lifetime } = guarded(periodMs)
  send(message(kib))
  expect((lifetime() * periodMs) / 1_000).toBe(seconds)
})

test('several messages between two pings have at most 64 KiB', () => {
  const { socket, send } = guarded()
  send({ json: '€'.repeat(10 * KIB) })
  send(message(60))
  expect(socket.ping.mock.invocationCallOrder[0]).toBeLessThan(socket.send.mock.invocationCallOrder[1])
})
