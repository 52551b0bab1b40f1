import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server, Socket } from 'node:net'
import { backgroundClock } from '../../base/time/system.ts'

const CONNECTIONS = 'net.server.socket'

const CURE =
  'Switch off the handler of your framework, or start its request handler in a server of your own: see docs/frameworks.md.'

/** Warns once if another handler of a signal cuts the drain short: it closes a registered server, or it exits. */
export class DrainWatch {
  /** The servers that have had a connection, with their ports. Many frameworks do not show their server. */
  readonly #servers = new Map<Server, number>()
  #endWatch = (): void => undefined

  constructor() {
    subscribe(CONNECTIONS, this.#onConnection)
  }

  /** Call it at the signal, before the other handlers run. `ports` are those of the instances that drain. */
  begin(signal: NodeJS.Signals, ports: ReadonlySet<number | undefined>, settleMs: number): void {
    this.#endWatch()
    const warn = (what: string): void => {
      this.stop()
      const message = `${what}, so calls may be lost. Another handler of ${signal} does not wait for the drain. ${CURE}`
      // `emitWarning` waits for a tick, which an exit does not have.
      process.emit(
        'warning',
        Object.assign(new Error(message), { name: 'RollcallWarning', code: 'ROLLCALL_DRAIN_CUT_SHORT' }),
      )
    }
    const open = [...this.#servers].filter(([server, port]) => server.listening && ports.has(port))
    const checkServers = (): void => {
      const [, port] = open.find(([server]) => !server.listening) ?? []
      if (port !== undefined) warn(`The server on port ${port} closed before callers knew of the drain`)
    }
    // At the end of `settleMs`, the drain itself closes servers.
    const timer = settleMs > 0 ? backgroundClock.setTimer(checkServers, settleMs / 2) : undefined
    const onExit = (): void => warn('The process exits during the drain')
    process.on('exit', onExit)
    this.#endWatch = () => {
      timer?.cancel()
      process.off('exit', onExit)
    }
  }

  /** Idempotent. */
  stop(): void {
    unsubscribe(CONNECTIONS, this.#onConnection)
    this.#endWatch()
  }

  readonly #onConnection = (message: unknown): void => {
    const { socket } = message as { readonly socket: Omit<Socket, 'server'> & { readonly server?: Server } }
    if (socket.server === undefined || this.#servers.has(socket.server)) return
    for (const server of this.#servers.keys()) if (!server.listening) this.#servers.delete(server)
    // A server on a path has no port.
    if (socket.localPort !== undefined) this.#servers.set(socket.server, socket.localPort)
  }
}
