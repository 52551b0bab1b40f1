import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { WebSocketServer } from 'ws'
import { createTracker } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { serve } from '../../test/processes/child-protocol.ts'

// A chat server with one room, as docs/presence.md shows it. The path is the user, and a message is a new status.

const ROOM = 'room:lobby'

const blocks = monitorEventLoopDelay()
let cpu = process.cpuUsage()
let sends = 0

const commands = {
  async open(
    secret: string,
    join: readonly string[],
  ): Promise<{ port: number; addresses: readonly string[] }> {
    const tracker = await createTracker({ flush: 'eager', secret, join })
    const presence = createPresence(tracker)
    const server = new WebSocketServer({ host: '127.0.0.1', port: 0, backlog: 4_096 })
    server.on('connection', (socket, { url = '' }) => {
      const user = url.slice(1)
      const send = ({ json }: { readonly json: string }): void => {
        sends++
        socket.send(json)
      }
      presence.track(socket, ROOM, user, { status: 'here' })
      presence.subscribe(ROOM, send, { until: socket })
      socket.on('message', (status: Buffer) =>
        presence.update(socket, ROOM, user, { status: String(status) }),
      )
    })
    await once(server, 'listening')
    blocks.enable()
    return { port: (server.address() as AddressInfo).port, addresses: tracker.addresses }
  },

  /** Returns the costs since the last call. */
  takeCosts(): { sends: number; cpuMs: number; blockMs: number } {
    const { user, system } = process.cpuUsage(cpu)
    const costs = { sends, cpuMs: (user + system) / 1_000, blockMs: blocks.max / 1e6 }
    sends = 0
    cpu = process.cpuUsage()
    blocks.reset()
    return costs
  },
}

export type ChatCommands = typeof commands

serve(commands)
