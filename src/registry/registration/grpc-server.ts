import type { Participant } from '../../base/stop/participant.ts'
import { hasMethods } from '../../base/validation.ts'

/** A `Server` of `@grpc/grpc-js`. It does not show its address, and has no event for its end. */
export interface GrpcServer {
  tryShutdown(callback: () => void): void
  forceShutdown(): void
}

export const isGrpcServer = (server: unknown): server is GrpcServer =>
  hasMethods(server, ['tryShutdown', 'forceShutdown'])

export const grpcParticipant = (server: GrpcServer): Participant => ({
  finish: () => new Promise<void>((resolve) => server.tryShutdown(resolve)),
  cut() {
    server.forceShutdown()
    return { grpcServers: 1 }
  },
})
