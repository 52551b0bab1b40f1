import { RollcallError } from '../base/errors.ts'
import { checkRegistry } from '../base/checks.ts'
import { argumentError } from '../base/validation.ts'
import type { ServiceSpec } from '../registry/api/types.ts'
import { defineService } from '../registry/definition/definition.ts'
import type { RegistrationHandle } from '../registry/registration/handle.ts'
import type { Registry } from '../registry/registry.ts'
import type { MemoryTransport } from './memory/transport.ts'
import { HandlerConnection } from './calls/handler-connection.ts'
import { addServer } from './calls/server.ts'

/**
 * Registers an instance whose calls go to a function, without sockets. The registry must be on a `MemoryNetwork` or in a
 * simulation. Clients, dispatchers and proxies of that network reach it over its links, so the faults of a node reach its calls.
 *
 * The instance gets an address that only they can use, and answers until its node stops. If the handler throws, the response has
 * the status 500. `request.signal` aborts when the caller leaves. Throws `ROLLCALL_INVALID_ARGUMENT`, or as `registry.register`.
 *
 * @example
 * serveInMemory(billing, { name: 'Billing', version: '2.1.0' }, () => new Response('paid'))
 */
export function serveInMemory<Metadata extends object>(
  registry: Registry,
  definition: ServiceSpec<Metadata>,
  handler: (request: Request) => Response | Promise<Response>,
): RegistrationHandle {
  checkRegistry(registry)
  const service = defineService(definition)
  if (typeof handler !== 'function') throw argumentError('The handler', handler, 'must be a function')
  const { host } = registry.internals.local.transport as Partial<MemoryTransport>
  if (host === undefined)
    throw new RollcallError(
      'ROLLCALL_INVALID_ARGUMENT',
      'serveInMemory needs a registry without a real network. Create it with the option transport: memoryTransport(network)',
    )
  const { origin }: URL = addServer(
    host,
    (socket) => new HandlerConnection(socket, { host, handler, origin }),
  )
  return registry.register({ ...service, address: origin })
}
