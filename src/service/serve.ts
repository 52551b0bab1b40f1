import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server } from 'node:net'
import { RollcallError, toError } from '../base/errors.ts'
import { checkRegistry } from '../base/checks.ts'
import { argumentError } from '../base/validation.ts'
import type { ServiceSpec } from '../registry/api/types.ts'
import { defineWithin } from '../registry/definition/definition.ts'
import { timeoutOfRequest } from '../registry/registration/drain-options.ts'
import { isGrpcServer, type GrpcServer } from '../registry/registration/grpc-server.ts'
import type { RegistrationHandle } from '../registry/registration/handle.ts'
import type { Registry } from '../registry/registry.ts'
import { logError, warn } from '../tracker/log/logger.ts'
import { isServer } from '../tracker/monitors/follow.ts'
import { guardedHandler } from './guarded-handler.ts'
import { serverFor } from './listen.ts'
import { noteService, startServer } from './own-server.ts'
import { resolveServeOptions, type ServeOptions } from './serve-options.ts'
import { isAwaitedBySystemd, notifySupervisor } from './supervisor.ts'
import { reportLongWait } from './wait-report.ts'

/**
 * Offers a service, and resolves with its registration when it is ready: its node has joined, its probes have passed, and
 * other nodes know it. It then tells pm2 or systemd, if one of them has started the process. It has no time limit, so a
 * rollout stalls at a process that cannot work.
 *
 * Until its node first has the entries of the cluster, or counts as the first, the instance is `starting` with the reason
 * `joining`, and gets no calls from other nodes. Its probes run meanwhile.
 *
 * For a request listener, such as an Express app, it starts a server that ends with the registration. That server answers
 * `/healthz` with 200 while the registry is open. It answers `/readyz` with 200 once this function has resolved, for as long as
 * `registration.ready` is true. A server that listens already, such as Fastify's, gets no routes. Answer your own
 * from `registration.active` and `registration.ready`. A server of grpc-js needs an `address` in the definition.
 *
 * In its own server, an error of the handler is logged, goes to `onError`, and costs one request: it gets 500, or is cut if its response has
 * begun. Idle connections stay open for 75 s. `registration.server` gives the server, to change that or to attach WebSockets.
 *
 * In a simulation, that server opens no socket, and runs on virtual time. It ignores `port` and `host`, and of an `address` in the
 * definition it keeps only the path. On a plain `MemoryNetwork`, the server is real.
 *
 * A stop waits for the promise of the handler, also after the response. So a handler starts a stop without awaiting it.
 *
 * A stop is no error. If a drain or a shutdown begins first, it resolves with an ended registration, whose `ready` is false.
 * It first waits for that shutdown, as a further call of `shutdown` does. After a signal, the process has usually ended by then.
 *
 * It rejects with `ROLLCALL_CLOSED` or `ROLLCALL_MONITOR_CLOSED` if the registration ends in another way, with
 * `ROLLCALL_START_FAILED` if the port is in use, with `ROLLCALL_INVALID_OPTION` for a wrong variable, and as `registry.register` throws.
 *
 * @example
 * await serve(registry, { name: 'Billing', version: '2.1.0' }, (request, response) => response.end('paid'))
 */
export async function serve<Metadata extends object>(
  registry: Registry,
  definition: ServiceSpec<Metadata>,
  handler: ((request: IncomingMessage, response: ServerResponse) => unknown) | Server | GrpcServer,
  options: ServeOptions = {},
): Promise<RegistrationHandle> {
  checkRegistry(registry)
  const service = defineWithin(definition as ServiceSpec, registry.internals.local.options.maxMetaBytes)
  const isOwn = typeof handler === 'function'
  if (!isOwn && !isServer(handler) && !isGrpcServer(handler)) {
    const rule =
      'must be a request listener, such as an Express app, a server of Node, such as app.server in Fastify, or a server of grpc-js'
    throw argumentError('The handler', handler, rule)
  }
  const { port, host, probeRoutes, onError, health, observation, aloneMs, notify } = resolveServeOptions(
    options,
    isOwn,
  )

  let registration: RegistrationHandle | undefined
  let served: RegistrationHandle | undefined
  const probes = { '/healthz': () => !registry.closed, '/readyz': () => served?.ready === true }
  const { simulatedHttp } = registry.internals.local.transport
  if (!isOwn && isServer(handler)) simulatedHttp?.refuseRealServer()
  const simulated = isOwn ? simulatedHttp?.createServer(service.address) : undefined
  const log = (text: string, error?: unknown): void => logError(registry.tracker, text, error)
  const { server, close: closeServer } = isOwn
    ? await startServer(
        registry,
        service.name,
        guardedHandler(handler, service.name, log, onError),
        probeRoutes ? probes : undefined,
        simulated ?? serverFor(registry, host),
        port,
        (path) => timeoutOfRequest(registration === undefined ? [] : [registration], path),
      )
    : { server: handler, close: (): void => undefined }
  if (!isOwn && !isGrpcServer(server) && server.listening) noteService(server, service.name)
  const endSearch = registry.internals.local.seedSearch.begin()
  const { lifecycle } = registry.internals
  const isLate = lifecycle.isShutDown
  let endReport = (): void => undefined
  // Under systemd, a node that is no seed may be the first too. The old process has stopped already, so waiting would protect nothing.
  const rule = { aloneMs, isForSeeds: aloneMs === undefined && !isAwaitedBySystemd() }
  registry.internals.local.knowledge.setFirstNodeRule(service.name, rule)
  try {
    registration = registry.internals.registrations.serve(
      simulated === undefined ? service : { ...service, address: simulated.address },
      { server, isOwn, health },
    )
    endReport = reportLongWait(registry, registration)
    if (registration.active) registration.endSignal.addEventListener('abort', closeServer)
    else closeServer()
    if (await registration.whenServing(observation, rule)) served = registration
    else if (!registration.isDraining && !lifecycle.isShutDown) throw endedEarly(registry, service.name)
  } catch (error) {
    registration?.unregister()
    closeServer()
    throw error
  } finally {
    endSearch()
    endReport()
  }
  if (served === undefined) {
    // The code after this call could throw on the closed registry, and so cut the clean-up short.
    if (lifecycle.isShutDown) await registry.internals.stopRequests.finished
    // Not sooner, because another service may still drain on it.
    if (isLate && isGrpcServer(server)) server.tryShutdown(() => undefined)
    else if (isLate && isServer(server) && server.listening) server.close()
    return registration
  }
  if (notify) {
    await notifySupervisor().catch((error: unknown) => {
      const cure = 'Install systemd-notify, and set NotifyAccess=all in the unit'
      warn(
        registry.tracker,
        `systemd was not told that this process is ready (${toError(error).message.trim()}). ${cure}`,
      )
    })
  }
  return served
}

function endedEarly(registry: Registry, name: string): RollcallError {
  const what = `${JSON.stringify(name)} did not become ready`
  return registry.closed
    ? new RollcallError('ROLLCALL_CLOSED', `${what}: its registry has closed`)
    : new RollcallError(
        'ROLLCALL_MONITOR_CLOSED',
        `${what}: its startup or liveness probe has failed, its server has closed, or it was unregistered`,
      )
}
