import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { WebSocketServer } from 'ws'
import { createTracker, Monitor } from '../../src/index.ts'
import { createPresence, guardSocket } from '../../src/presence/index.ts'
import { serve } from '../../test/processes/child-protocol.ts'

// A server whose pages follow their friends, or the count of a room.

const presence = createPresence(await createTracker({ flush: 'eager' }))
let filled: Promise<{ cpuMs: number; sends: number }>

function heapUsed(): number {
  globalThis.gc?.()
  return process.memoryUsage().heapUsed
}

const commands = {
  /** Each page is online, and follows random users. Returns the heap of one subscription, bytes. */
  async follow(pages: number, friends: number, users: number): Promise<number> {
    const tabs = Array.from({ length: pages }, () => new Monitor())
    for (const [user, tab] of tabs.entries()) presence.track(tab, 'users', `user${user}`)
    const before = heapUsed()
    await new Promise<void>((resolve) => {
      let states = 0
      const receive = (): void => {
        if (++states === pages) resolve()
      }
      for (const until of tabs) {
        const keys = new Set<string>()
        while (keys.size < friends) keys.add(`user${Math.floor(Math.random() * users)}`)
        presence.subscribe('users', receive, { keys, until })
      }
    })
    return (heapUsed() - before) / tabs.length
  },

  /** Opens a room for so many sockets. Returns its port. */
  async open(size: number): Promise<number> {
    const server = new WebSocketServer({ host: '127.0.0.1', port: 0, backlog: 4_096 })
    await once(server, 'listening')
    const start = process.cpuUsage()
    let [sends, informed] = [0, 0]
    filled = new Promise((resolve) => {
      server.on('connection', (socket, { url = '' }) => {
        const send = guardSocket(socket, { pingPeriodMs: 60_000 })
        presence.track(socket, 'room', url)
        presence.subscribeCount(
          'room',
          (message) => {
            send(message)
            sends++
            if (message.payload.keys < size || ++informed < size) return
            const { user, system } = process.cpuUsage(start)
            resolve({ cpuMs: (user + system) / 1_000, sends })
          },
          { until: socket },
        )
      })
    })
    return (server.address() as AddressInfo).port
  },

  /** Resolves when each socket was sent the full count. */
  filled: (): typeof filled => filled,
}

export type AudienceCommands = typeof commands

serve(commands)
