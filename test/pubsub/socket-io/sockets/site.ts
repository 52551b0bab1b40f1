import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Server, type ServerOptions } from 'socket.io'
import type { Tracker } from '../../../../src/index.ts'
import { createAdapter, type AdapterOptions } from '../../../../src/pubsub/socket-io/index.ts'

/** A server of Socket.IO on this node. */
export async function startSite(tracker: Tracker, options: Partial<AdapterOptions & ServerOptions> = {}) {
  const { name = 'app', ...ofServer } = options
  const adapter = createAdapter(tracker, { name })
  const http = createServer()
  const io = new Server(http, { ...ofServer, adapter })
  await adapter.pubsub.whenReady()
  await once(http.listen(0, '127.0.0.1'), 'listening')
  return {
    tracker,
    io,
    parser: ofServer.parser as unknown,
    url: `http://127.0.0.1:${(http.address() as AddressInfo).port}`,
  }
}
