import type { Registry } from '../../registry/registry.ts'
import { json } from '../responses/response.ts'
import type { Routes } from './route.ts'

/** Liveness and readiness, for supervisors and load balancers. */
export function healthRoutes(registry: Registry): Routes {
  return {
    '/healthz': {
      GET: {
        access: 'open',
        isUnconditional: true,
        handle: () => (registry.closed ? json({ status: 'closed' }, 503) : json({ status: 'ok' })),
      },
    },
    '/readyz': {
      GET: {
        access: 'open',
        isUnconditional: true,
        handle: () => {
          const why = registry.lifecycle.state === 'draining' ? 'closed' : registry.unreadyReason
          return why === undefined ? json({ status: 'ready' }) : json({ status: 'unready', why }, 503)
        },
      },
    },
  }
}
