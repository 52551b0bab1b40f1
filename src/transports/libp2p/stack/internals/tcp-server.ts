import type { Server, Socket } from 'node:net'
import type { tcp } from '@libp2p/tcp'

export type Transports = ReturnType<typeof tcp>
export type Listener = ReturnType<ReturnType<Transports>['createListener']>

/** A connection that libp2p does not know yet. */
export interface Guest {
  readonly socket: Socket
  readonly admit: () => void
}

/** The private server of a listener. */
export const serverOf = (listener: Listener): Server | undefined =>
  (listener as { readonly server?: Server }).server

/** Calls `change` for each listener that the transport creates. */
export const changeListeners =
  (create: Transports, change: (listener: Listener) => void): Transports =>
  (components) => {
    const transport = create(components)
    const createListener = transport.createListener.bind(transport)
    transport.createListener = (options) => {
      const listener = createListener(options)
      change(listener)
      return listener
    }
    return transport
  }

/**
 * Takes each socket before libp2p sees it. The public connection gater comes too late: by then, libp2p has spent work on the
 * connection, and its time for the handshake runs. No version ends this, up to @libp2p/tcp 11.0.37.
 */
export function interceptSockets(
  listener: Listener,
  onGuest: (guest: Guest) => void,
  onClose: () => void,
): void {
  const server = serverOf(listener) as Server
  const handlers = server.listeners('connection') as ((socket: Socket) => void)[]
  server.removeAllListeners('connection')
  server.on('connection', (socket) => {
    const admit = (): void => {
      if (server.listening) for (const handler of handlers) handler(socket)
      else socket.destroy()
    }
    onGuest({ socket, admit })
  })
  const close = listener.close.bind(listener)
  listener.close = () => {
    onClose()
    return close()
  }
}
