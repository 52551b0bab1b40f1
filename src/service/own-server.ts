import type { Server } from 'node:http'
import type { AddressInfo, Server as AnyServer } from 'node:net'
import { RollcallError, toError } from '../base/errors.ts'
import { describeLost, type Participant } from '../base/stop/participant.ts'
import { KEEP_ALIVE_MS, ServerCloser } from '../base/stop/server-closer.ts'
import type { Registry } from '../registry/registry.ts'
import { warn } from '../tracker/log/logger.ts'
import type { GuardedHandler } from './guarded-handler.ts'
import type { Unbound } from './listen.ts'
import { RunningHandlers } from './running-handlers.ts'

export const PROBE_PATHS = ['/healthz', '/readyz'] as const

/** Whether each of these paths answers 200 now. */
export type Probes = Readonly<Record<(typeof PROBE_PATHS)[number], () => boolean>>

export interface OwnServer {
  readonly server: Server
  /** Accepts no more connections, and closes each when it is idle. Idempotent. */
  readonly close: () => void
}

/** The first service of each open server that `serve` has started or got. */
const services = new Map<AnyServer, string>()

/** Lets the error for a port in use name this service. */
export function noteService(server: AnyServer, name: string): void {
  if (services.has(server)) return
  services.set(server, name)
  server.once('close', () => services.delete(server))
}

/** Starts an HTTP server, for whose requests and handlers a stop waits. Rejects with `ROLLCALL_START_FAILED`. */
export async function startServer(
  { tracker, internals: { clock, lifecycle } }: Registry,
  service: string,
  handler: GuardedHandler,
  probes: Probes | undefined,
  { server, listen }: Unbound,
  port: number,
  timeoutMs: (path: string) => number,
): Promise<OwnServer> {
  const handlers = new RunningHandlers()
  server.on('request', (request, response) => {
    const { url = '' } = request
    const path =
      probes && PROBE_PATHS.find((each) => url.startsWith(each) && (url[each.length] ?? '?') === '?')
    if (probes !== undefined && path !== undefined) {
      response.writeHead(probes[path]() ? 200 : 503).end()
      return
    }
    const running = handler(request, response)
    if (running !== undefined) handlers.add(response, running)
  })
  server.keepAliveTimeout = KEEP_ALIVE_MS
  const isSimulated = listen === undefined
  if (!isSimulated) await takePort({ server, listen }, service, port)
  const closer = new ServerCloser(server, {
    // Real sockets need real time, also under a registry with the clock of a test.
    ...(isSimulated && { clock }),
    timeoutMs,
    onResponseClose: (response) => handlers.responseClosed(response),
    // Otherwise a caller that has stopped reading would keep the process running for ever.
    sendMs: () => (lifecycle.isClosed ? lifecycle.cleanUpMs : undefined),
    onCut(lost, ms) {
      const who = `the server of ${JSON.stringify(service)}`
      warn(tracker, `graceMs (${ms} ms) has passed, so ${who} cuts ${describeLost([lost])}`)
    },
  })
  const participant: Participant = {
    begin: () => closer.begin(),
    finish: () => closer.finish().then(() => handlers.whenEnded()),
    cut: () => ({ handlers: handlers.cut(), ...closer.cut() }),
    awaitedMs: () => closer.awaitedMs(),
    whenAnswered: () => Promise.all([closer.whenAnswered(), handlers.whenEnded()]),
  }
  const remove = lifecycle.drain.add(participant)
  return { server, close: () => void participant.finish().then(remove) }
}

/** Rejects with `ROLLCALL_START_FAILED`. */
async function takePort({ server, listen }: Required<Unbound>, service: string, port: number): Promise<void> {
  // Before it listens, because another service may start in the same turn.
  noteService(server, service)
  try {
    await listen(port)
  } catch (cause) {
    services.delete(server)
    const [, holder] =
      [...services].find(([each]) => (each.address() as AddressInfo | null)?.port === port) ?? []
    const cure =
      holder === undefined
        ? 'Choose another one with the option port or the variable PORT'
        : `The service ${JSON.stringify(holder)} of this process has it, so give each further service the option port`
    const message = `The server cannot listen at port ${port} (${toError(cause).message}). ${cure}. 0 takes a free port`
    throw new RollcallError('ROLLCALL_START_FAILED', message, { cause })
  }
}
