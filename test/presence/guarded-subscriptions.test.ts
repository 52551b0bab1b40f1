import { EventEmitter } from 'node:events'
import { describe, expect, test, vi } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { guardSocket } from '../../src/presence/index.ts'
import { createPubSub } from '../../src/pubsub/index.ts'
import { monitorOf } from '../../src/tracker/monitors/monitor-of.ts'
import { monitorState } from '../../src/tracker/monitors/monitor.ts'
import { ROOM, withRooms } from './rooms.ts'

type Listener = ReturnType<typeof guardSocket>

interface Site {
  readonly socket: EventEmitter
  readonly subscribe: (options?: { readonly until: object }) => () => void
  /** Causes a message, and returns whether the socket got any. */
  readonly isSent: () => Promise<boolean>
}

describe.each(['list', 'keys', 'count', 'pubsub'] as const)(
  'a subscription (%s) with the listener of guardSocket',
  (kind) => {
    const withSite = (work: (site: Site) => Promise<void>): Promise<void> =>
      withRooms({}, async ({ net, a, here }) => {
        const pubsub = createPubSub(a.tracker)
        const methods = { send: vi.fn(), ping: vi.fn(), terminate: vi.fn() }
        const socket = Object.assign(new EventEmitter(), { readyState: 1, bufferedAmount: 0, ...methods })
        const send: Listener = guardSocket(socket, { heartbeat: false })
        const subscribe = (options = {}): (() => void) => {
          if (kind === 'pubsub') return pubsub.subscribe(ROOM, send, options)
          if (kind === 'count') return here.subscribeCount(ROOM, send, options)
          return here.subscribe(ROOM, send, { ...options, ...(kind === 'keys' && { keys: ['ada'] }) })
        }
        const isSent = async (): Promise<boolean> => {
          socket.send.mockClear()
          here.set(new Monitor(), ROOM, 'ada')
          pubsub.publish(ROOM, 'chat', {})
          await net.run(2_000)
          return socket.send.mock.calls.length > 0
        }
        await work({ socket, subscribe, isSent })
        socket.emit('close')
      })

    test('ends with the socket, and does not begin after it', () =>
      withSite(async ({ socket, subscribe, isSent }) => {
        subscribe()
        expect(await isSent()).toBe(true)
        socket.emit('close')
        expect(await isSent()).toBe(false)
        Object.assign(socket, { readyState: 3 })
        subscribe()
        expect(await isSent()).toBe(false)
      }))

    test.each(['socket', 'until', 'call'])(
      'with another until, leaves nothing tied if the %s ends it',
      (cause) =>
        withSite(async ({ socket, subscribe, isSent }) => {
          const [until, ofSocket] = [new Monitor(), monitorOf(socket)]
          const end = subscribe({ until })
          expect(await isSent()).toBe(true)
          if (cause === 'socket') socket.emit('close')
          else if (cause === 'until') until.close()
          else end()
          expect(monitorState(until).isObserved).toBe(false)
          expect(await isSent()).toBe(false)
          expect(ofSocket.closed).toBe(cause === 'socket')
        }),
    )
  },
)
