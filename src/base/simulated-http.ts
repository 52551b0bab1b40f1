import type { Server } from 'node:http'

/** What a simulation offers to `serve`. */
export interface SimulatedHttp {
  /** Returns a server that listens without a socket, and the address that replaces the given one of its service. */
  createServer(given: string | undefined): { readonly server: Server; readonly address: string }
  /** Throws `ROLLCALL_INVALID_ARGUMENT`. */
  refuseRealServer(): never
}
