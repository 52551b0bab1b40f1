import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import type { Participant } from '../../base/stop/participant.ts'
import { WaitingCaller } from '../../base/stop/waiting-caller.ts'
import { systemClock } from '../../base/time/system.ts'
import { hasMethods } from '../../base/validation.ts'

/** A `Server` of `@grpc/grpc-js`. It does not show its address, and has no event for its end. */
export interface GrpcServer {
  tryShutdown(callback: () => void): void
  forceShutdown(): void
}

export const isGrpcServer = (server: unknown): server is GrpcServer =>
  hasMethods(server, ['tryShutdown', 'forceShutdown'])

/** Node publishes each stream of each HTTP/2 server of the process there. */
const STREAMS = 'http2.server.stream.start'

/** The open calls of all gRPC servers of the process. grpc-js does not show them. */
const calls = new Map<ServerHttp2Stream, WaitingCaller>()
let followers = 0

function follow(message: unknown): void {
  const { stream, headers } = message as { stream: ServerHttp2Stream; headers: IncomingHttpHeaders }
  if (headers['content-type']?.startsWith('application/grpc') !== true) return
  calls.set(stream, new WaitingCaller(systemClock, headers[':path'], stream, stream))
  stream.on('close', () => calls.delete(stream))
}

/**
 * A call counts as unary if its request has ended, and its response has not begun.
 *
 * @param timeoutMs - how long the caller of a path waits
 * @param ended - aborts when the registry has closed
 */
export function grpcParticipant(
  server: GrpcServer,
  timeoutMs: (path: string) => number,
  ended: AbortSignal,
): Participant {
  if (followers++ === 0) subscribe(STREAMS, follow)
  // A signal of its own, because Node warns of the eleventh listener on one.
  AbortSignal.any([ended]).addEventListener('abort', () => --followers === 0 && unsubscribe(STREAMS, follow))
  let isShutDown = false
  return {
    finish: () => new Promise<void>((resolve) => server.tryShutdown(resolve)).then(() => (isShutDown = true)),
    cut() {
      server.forceShutdown()
      return { grpcServers: 1 }
    },
    // `tryShutdown` has closed the sessions of this server. Those of a server that goes on are open.
    awaitedMs: () =>
      calls
        .entries()
        .filter(([{ session, state }]) => !isShutDown && session?.closed === true && state.remoteClose === 1)
        .reduce((most, [, caller]) => Math.max(most, caller.leftMs(timeoutMs)), 0),
  }
}
