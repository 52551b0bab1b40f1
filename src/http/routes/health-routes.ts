import type { Registry } from '../../registry/registry.ts'
import { json } from '../responses/response.ts'
import type { Routes } from './route.ts'

const stopping = new WeakSet<Registry>()

/** Makes a node unready for good. For a process that finishes other work before it closes its registry. */
export const markStopping = (registry: Registry): void => void stopping.add(registry)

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
          const why = stopping.has(registry) ? 'closed' : registry.unreadyReason
          return why === undefined ? json({ status: 'ready' }) : json({ status: 'unready', why }, 503)
        },
      },
    },
  }
}
