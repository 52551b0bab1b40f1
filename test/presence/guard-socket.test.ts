import { EventEmitter } from 'node:events'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { guardSocket } from '../../src/presence/index.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const KIB = 1024

function guarded() {
  const socket = Object.assign(new EventEmitter(), {
    readyState: 1,
    bufferedAmount: 0,
    send: vi.fn(),
    ping: vi.fn(),
    terminate: vi.fn(() => void socket.emit('close')),
  })
  const send = guardSocket(socket, { pingPeriodMs: 1_000 })
  /** Seconds until the socket ends, if the client answers no more. */
  const lifetime = () => {
    let seconds = 0
    for (; socket.terminate.mock.calls.length === 0 && seconds < 100; seconds++) vi.advanceTimersByTime(1_000)
    return seconds
  }
  return { socket, send, lifetime }
}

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
  [1, 2, 4],
  [1, 6, 2],
  [3, 6, 6],
])(
  'after %i MiB in single messages and %i answered periods, a client has %i periods',
  (count, answered, periods) => {
    const { socket, send, lifetime } = guarded()
    for (let sent = 0; sent < count; sent++) send({ json: 'x'.repeat(1024 * KIB) })
    for (let period = 0; period < answered; period++) {
      vi.advanceTimersByTime(1_000)
      socket.emit('pong')
    }
    expect(lifetime()).toBe(periods)
  },
)

test('short messages before a long one put off the time at which it is loaded', () => {
  const { socket, send, lifetime } = guarded()
  for (let sent = 0; sent < 20; sent++) send({ json: 'x'.repeat(128 * KIB) })
  send({ json: 'x'.repeat(1024 * KIB) })
  for (let period = 0; period < 9; period++) {
    vi.advanceTimersByTime(1_000)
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
