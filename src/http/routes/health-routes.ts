import type { Registry } from '../../registry/registry.ts'
import { json } from '../responses/response.ts'
import type { Handlers } from './route.ts'

/** Liveness and readiness, for supervisors and load balancers. */
export const healthHandlers = (registry: Registry): Handlers => ({
  health: () => (registry.closed ? json({ status: 'closed' }, 503) : json({ status: 'ok' })),
  readiness: () => {
    const why =
      registry.internals.lifecycle.state === 'draining' ? 'closed' : registry.internals.unreadyReason
    return why === undefined ? json({ status: 'ready' }) : json({ status: 'unready', why }, 503)
  },
})
