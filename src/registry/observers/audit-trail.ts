import type { NodeId } from '../../core/frame.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import type { NodeInfo, TrackerEvents } from '../../tracker/types.ts'
import { isRecord } from '../../base/validation.ts'
import { instanceId } from '../definition/instance.ts'
import type { AuditAction, AuditEvent, RejectedLever } from '../api/events.ts'
import type { Lever } from '../api/levers.ts'
import type { ServiceChange } from '../state/service-changes.ts'
import type { NodeView } from '../state/node-states.ts'
import type { Outlet } from './outlet.ts'

/** Events in one second. A log can take them, and a large node that joins does not flood it. */
export const MAX_AUDITS = 1_000

const WINDOW_MS = 1_000

const ACTIONS = { up: 'register', changed: 'update', down: 'unregister', rejected: 'reject' } as const

type Node = Pick<NodeInfo, 'id' | 'name'>

export interface AuditTrailParts {
  readonly clock: Clock
  readonly tracker: Tracker
  readonly nodes: NodeView
  readonly outlet: Outlet
}

/** Emits one `audit` event for each change that this node applies, and at most `MAX_AUDITS` a second. */
export class AuditTrail {
  readonly #parts: AuditTrailParts
  /** End of the present second, ms on the clock. */
  #endsAt = -Infinity
  #events = 0
  #omitted = 0
  #timer: Timer | undefined
  #unfollow: () => void = () => undefined

  constructor(parts: AuditTrailParts) {
    this.#parts = parts
  }

  /** Reports nodes that come up and go down, until `stop`. */
  start(): void {
    const { tracker } = this.#parts
    const onUp = ({ node }: TrackerEvents['node_up'][0]): void => this.#add('node_up', node)
    const onDown = ({ node, reason }: TrackerEvents['node_down'][0]): void =>
      this.#add('node_down', node, { reason })
    tracker.on('node_up', onUp).on('node_down', onDown)
    this.#unfollow = () => void tracker.off('node_up', onUp).off('node_down', onDown)
  }

  /** @param isRule - true if the option `authorize` caused the change, not the owner */
  change(change: ServiceChange, reason: string | undefined, isRule: boolean): void {
    const { kind, entry } = change
    const action = isRule && (kind === 'up' || kind === 'changed') ? 'authorize' : ACTIONS[kind]
    const version = isRecord(entry.meta) ? entry.meta['version'] : undefined
    this.#add(action, this.#node(entry.node), {
      service: entry.key,
      version: typeof version === 'string' ? version : undefined,
      instance: instanceId(entry),
      reason,
    })
  }

  /** Not limited: a flood of other changes must not hide who did what. */
  lever(action: 'lever_pull' | 'lever_end', lever: Lever, by: Node, reason: string): void {
    const service = 'service' in lever ? lever.service : undefined
    const version = 'version' in lever ? lever.version : undefined
    const instance = 'instance' in lever ? lever.instance : undefined
    this.#emit(action, by, { service, version, instance, reason, lever })
  }

  leverRejected({ node, message }: RejectedLever): void {
    this.#add('lever_reject', this.#node(node), { reason: message })
  }

  /** Reports how many events were left out until now, and ends. */
  stop(): void {
    this.#unfollow()
    this.#reportOmitted()
  }

  #add(action: AuditAction, node: Node, details: Partial<AuditEvent> = {}): void {
    const { clock, outlet } = this.#parts
    if (!outlet.isHeard('audit')) return
    const now = clock.now()
    if (now >= this.#endsAt) {
      this.#reportOmitted()
      this.#endsAt = now + WINDOW_MS
      this.#events = 0
    }
    if (++this.#events <= MAX_AUDITS) this.#emit(action, node, details)
    else {
      this.#omitted++
      this.#timer ??= clock.setTimer(() => this.#reportOmitted(), this.#endsAt - now)
    }
  }

  #reportOmitted(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    const omitted = this.#omitted
    this.#omitted = 0
    if (omitted > 0) this.#emit('omit', this.#node(this.#parts.tracker.id), { omitted })
  }

  #emit(action: AuditAction, { id, name }: Node, details: Partial<AuditEvent>): void {
    const { clock, outlet } = this.#parts
    const { service, version, instance, reason, omitted = 0, lever } = details
    const at = clock.wallNow()
    outlet.dispatch(
      'audit',
      Object.freeze({
        at,
        action,
        node: id,
        nodeName: name,
        service,
        version,
        instance,
        reason,
        omitted,
        ...(lever && { lever }),
      }),
    )
  }

  #node(id: NodeId): Node {
    return { id, name: this.#parts.nodes.nameOf(id) }
  }
}
