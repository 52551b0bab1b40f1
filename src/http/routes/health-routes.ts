import type { Registry } from '../../registry/registry.ts'
import { json } from '../responses/response.ts'
import type { Routes } from './route.ts'

/**
 * Why a node is not ready to answer lookups:
 * - `closed`: the registry is closed or closing, or its standalone node stops
 * - `joining`: it tries to reach other nodes, or has heard of some, but has met none yet. It knows only its own services
 * - `isolated`: more than half of the known nodes fell silent together
 */
export type UnreadyReason = 'closed' | 'joining' | 'isolated'

const stopping = new WeakSet<Registry>()

/** Makes a node unready for good. For a process that finishes other work before it closes its registry. */
export const markStopping = (registry: Registry): void => void stopping.add(registry)

/** Tells whether a node is ready to answer lookups. */
export class Readiness {
  readonly #registry: Registry
  /** Whether this node has ever met another. A node that is alone after that is ready: the other nodes have gone. */
  #hasMetNode: boolean

  constructor(registry: Registry) {
    this.#registry = registry
    this.#hasMetNode = registry.nodes().length > 1
    registry.tracker.on('node_up', this.#onNodeUp)
  }

  /** Undefined: the node is ready. */
  get unreadyReason(): UnreadyReason | undefined {
    const { closed, tracker } = this.#registry
    if (closed || stopping.has(this.#registry)) return 'closed'
    if (tracker.isolated) return 'isolated'
    if (this.#hasMetNode) return undefined
    const { dials, nodes } = this.#registry.diagnostics()
    return dials.length > 0 || nodes.length > 0 ? 'joining' : undefined
  }

  close(): void {
    this.#registry.tracker.off('node_up', this.#onNodeUp)
  }

  readonly #onNodeUp = (): void => {
    this.#hasMetNode = true
  }
}

/** Liveness and readiness, for supervisors and load balancers. */
export function healthRoutes(registry: Registry, readiness: Readiness): Routes {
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
          const why = readiness.unreadyReason
          return why === undefined ? json({ status: 'ready' }) : json({ status: 'unready', why }, 503)
        },
      },
    },
  }
}
