import { subscribe } from 'node:diagnostics_channel'
import { setTimeout } from 'node:timers/promises'
import { CALL_CHANNELS, createFetch, type CallEvent } from '../../src/calls/http/index.ts'
import type { Instance, NodeInfo, Registry } from '../../src/index.ts'
import { monotonicNow } from '../processes/child-protocol.ts'

/** The service that all drills call. */
export const SERVICE = 'Billing'

/** Something that a member has seen. */
export interface Mark {
  /** Monotonic ms. For an attempt or a call: its start. */
  readonly at: number
  readonly kind:
    | 'probe_failed'
    | 'suspected'
    | 'flapping'
    | 'node_down'
    | 'node_purged'
    | 'service_up'
    | 'service_changed'
    | 'service_down'
    /** An instance of another service than `SERVICE` is gone. */
    | 'other_down'
    /** A snapshot of a watch no longer has this node. */
    | 'unresolved'
    | 'attempt'
    /** The first attempt of a call succeeded on this node. */
    | 'call_served'
    | 'call_retried'
    | 'call_failed'
  /** The name of the node that it is about. Empty for a call without an attempt. */
  readonly node: string
  /** The revision of the service, for `unresolved` and `attempt`. */
  readonly revision?: number
}

/** Time between two calls of the client. */
const PAUSE_MS = 50

/** All marks of this process. It ends with its drill, so the list stays short. */
export const marks: Mark[] = []

const mark = (kind: Mark['kind'], node: string, more?: Pick<Partial<Mark>, 'at' | 'revision'>): void =>
  void marks.push({ at: monotonicNow(), kind, node, ...more })

/** Notes what a registry learns about the nodes and about `SERVICE`. */
export function traceRegistry(registry: Registry): void {
  const { tracker } = registry
  tracker.on('node_suspected', ({ node }) => mark('suspected', node.name))
  tracker.on('node_flapping', ({ node }) => mark('flapping', node.name))
  for (const kind of ['node_down', 'node_purged'] as const)
    tracker.on(kind, ({ node }: { readonly node: NodeInfo }) => mark(kind, node.name))
  for (const kind of ['service_up', 'service_changed', 'service_down'] as const) {
    registry.on(kind, ({ instance }: { readonly instance: Instance }) => {
      if (instance.name === SERVICE) mark(kind, instance.nodeName)
    })
  }
  registry.on('service_down', ({ instance }) => {
    if (instance.name !== SERVICE) mark('other_down', instance.nodeName)
  })
  registry.on('service_probed', ({ run }) => {
    if (run.result !== 'passed') mark('probe_failed', tracker.name)
  })
  let before: readonly string[] = []
  registry.watch(SERVICE).subscribe(({ instances, revision }) => {
    const nodes = instances.map(({ nodeName }) => nodeName)
    for (const node of before) if (!nodes.includes(node)) mark('unresolved', node, { revision })
    before = nodes
  })
}

/** Calls `SERVICE` through `rollcall/fetch` until the process ends, and notes each attempt and each call. */
export async function callForever(registry: Registry, timeoutMs: number): Promise<never> {
  const fetch = createFetch(registry, { requirement: '1.0.0', timeoutMs, retry: { limit: 2, afterMs: 0 } })
  let nodes: string[] = []
  subscribe(CALL_CHANNELS.attempt, (event) => {
    const { instance, revision, ms } = (event as CallEvent).attempts.at(-1)!
    nodes.push(instance.nodeName)
    mark('attempt', instance.nodeName, { at: monotonicNow() - ms, revision })
  })
  for (;;) {
    const at = monotonicNow()
    nodes = []
    const isOk = await fetch(`service://${SERVICE}/`)
      .then(async (response) => (await response.text()) === 'ok')
      .catch(() => false)
    mark(isOk ? (nodes.length > 1 ? 'call_retried' : 'call_served') : 'call_failed', nodes.at(-1) ?? '', {
      at,
    })
    await setTimeout(PAUSE_MS)
  }
}
