import type { Server, Socket } from 'node:net'

/** A console that listens. */
export interface Listening {
  readonly server: Server
  /** Deletes its file, unless that of another console has replaced it. Never rejects. */
  remove(): Promise<void>
}

/** How consoles are opened and reached on one kind of system. Each has a path, and only its user can connect. */
export interface Endpoints {
  defaultFolder(): string
  /** Returns the default folder, and creates it if there is none. */
  createDefaultFolder(): Promise<string>
  /** Checks that no other user can change the folder, and calls `use` with a path to it. */
  inPrivateFolder<T>(folder: string, use: (safePath: string) => Promise<T>): Promise<T>
  /** Rejects with `ROLLCALL_CONSOLE_PATH`, `ROLLCALL_CONSOLE_UNTRUSTED` or `ROLLCALL_CONSOLE_IN_USE`. */
  open(path: string, accept: (socket: Socket) => void): Promise<Listening>
  /**
   * Rejects with `ROLLCALL_CONSOLE_PATH`, `ROLLCALL_CONSOLE_ABSENT` or `ROLLCALL_CONSOLE_UNTRUSTED`. If it needs an answer of the
   * process, it also rejects with `ROLLCALL_CONSOLE_TIMEOUT` when that hangs or the signal aborts.
   */
  connectTo(path: string, signal?: AbortSignal): Promise<Socket>
  /** Whether a process listens at the path. True if this cannot be determined. */
  hasListener(path: string): Promise<boolean>
  /** Whether the path is that of a console, even if its process has ended. */
  isConsole(path: string): Promise<boolean>
}

export const listen = (server: Server, path: string): Promise<void> =>
  new Promise((resolve, reject) => {
    server.once('error', reject)
    // Without `exclusive`, a worker of node:cluster would let the primary process create the socket.
    server.listen({ path, exclusive: true }, () => {
      server.off('error', reject)
      server.on('error', ({ message }) =>
        process.emitWarning(`The console cannot accept a connection: ${message}`),
      )
      resolve()
    })
  })
