import { json, NO_CONTENT } from '../responses/response.ts'
import type { LeasedRegistrations } from './leased-registrations.ts'
import type { Handlers } from './route.ts'

/** Registrations that clients make, renew and end over HTTP. */
export const registrationHandlers = (registrations: LeasedRegistrations): Handlers => ({
  registrations: () => json({ registrations: registrations.list() }),
  registration: ({ parameter }) => json(registrations.get(parameter)),
  register: async ({ parameter, body, request }) => {
    const { remoteAddress } = request.socket
    const { created, view } = registrations.put(parameter, await body(), remoteAddress)
    return json(view, created ? 201 : 200)
  },
  unregister: ({ parameter }) => {
    registrations.remove(parameter)
    return NO_CONTENT
  },
  renew: async ({ parameter, body }) => json(registrations.renew(parameter, await body())),
  drain: async ({ parameter, body }) => json(registrations.drain(parameter, await body()), 202),
})
