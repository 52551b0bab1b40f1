import { readAll, FLAG, SIGNAL } from '../../base/option-table.ts'
import { RollcallError } from '../../base/errors.ts'
import { finishWithin, type Lost } from '../../base/stop/participant.ts'
import { argumentError, isRecord } from '../../base/validation.ts'
import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { checkName as checkKey } from '../../tracker/arguments.ts'
import { NODE_TOPIC } from '../../tracker/membership/node-entry.ts'
import type { CloseHook, Diff } from '../../tracker/types.ts'
import type { Hold, HoldOptions } from '../api/holds.ts'
import type { RegistryNode } from '../api/node.ts'
import type { ServiceRef } from '../api/types.ts'
import { toServiceRef } from '../definition/definition.ts'
import { SERVICE_TOPIC } from '../definition/instance.ts'
import type { Lifecycle } from '../lifecycle/lifecycle.ts'
import { checkName, nameOf } from '../lookup/query.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import type { Registrations } from '../registration/registrations.ts'
import { allClaims, HOLD_TOPIC, ROSTER_TOPIC } from '../state/claims.ts'
import { changedNames, type Observer, type Step } from '../state/steps.ts'
import { answer, type Request } from './requests.ts'
import { HAS_ENDED, notOwner, ServiceHolds, type ServiceHoldsParts } from './service-holds.ts'
import { findUnevenKeys, type UnevenKeys } from './uneven-keys.ts'

export interface HoldsParts
  extends Omit<ServiceHoldsParts, 'observedOf'>, Pick<RegistryNode, 'options' | 'has' | 'closeHooks'> {
  readonly log: ServiceHoldsParts['log'] & Pick<RegistryLog, 'drainCut'>
  readonly lifecycle: Lifecycle
  readonly registrations: Registrations
  /** How long `close` waits for the releases, ms. */
  readonly graceMs: () => number
}

const OPTIONS = { wait: [FLAG, false], movable: [FLAG, false], signal: [SIGNAL] } as const

/**
 * The holds of this process. A node takes part in the holds of a service from its first `hold`, or from the first roster of
 * another node, for as long as it has an instance. So other services cost nothing.
 */
export class Holds implements Observer {
  readonly #parts: HoldsParts & ServiceHoldsParts
  readonly #services = new Map<string, ServiceHolds>()
  /** The instances of this process that are within their `observeMs`. */
  readonly #observed = new Set<{ readonly name: string; readonly ref: number }>()

  constructor(parts: HoldsParts) {
    const observedOf = (service: string): number[] =>
      [...this.#observed].flatMap(({ name, ref }) => (name === service ? ref : []))
    this.#parts = { ...parts, observedOf }
  }

  get services(): Iterable<Pick<ServiceHolds, 'name' | 'holds'>> {
    return this.#services.values()
  }

  get hasOpen(): boolean {
    return this.#services.values().some(({ hasOpen }) => hasOpen)
  }

  /** Call it after the line of stages has begun to listen for diffs, so that `authorize` has judged each instance first. */
  start(): void {
    const { tracker, majority, knowledge, afterEvents } = this.#parts
    const reviewAll = (): void => this.#services.forEach((service) => service.review(true))
    tracker.on('diff', this.#receive)
    majority.onChange = reviewAll
    knowledge.watch(() => afterEvents(() => this.#services.forEach((service) => service.followKnowledge())))
  }

  /** See `registry.hold`. */
  hold(service: ServiceRef, key: string, options: HoldOptions): Promise<Hold | undefined> {
    return new Promise((resolve, reject) => {
      const name = nameOf(toServiceRef(service))
      checkName('The name of the service', name)
      checkKey('The key', key, this.#parts.options.maxKeyBytes)
      const { wait, movable, signal } = readAll(OPTIONS, options)
      this.#parts.afterEvents(() => this.#request(name, { key, wait, movable, signal, resolve, reject }))
    })
  }

  /** Lets only a sample of the movable keys move to an instance of this process. Returns a function that ends this. */
  takeSample(name: string, ref: number): () => void {
    const instance = { name, ref }
    this.#observed.add(instance)
    this.#reviewSoon(name)
    return () => {
      this.#observed.delete(instance)
      this.#reviewSoon(name)
    }
  }

  /** Whether other nodes hold keys of the service that cannot move here. */
  areKeysPinned(name: string): boolean {
    const { tracker } = this.#parts
    return allClaims(tracker, name).some(({ node, isMovable }) => node !== tracker.id && !isMovable)
  }

  /** Cost: proportional to the holds of the cluster. */
  unevenKeys(): UnevenKeys[] {
    return findUnevenKeys(this.#parts)
  }

  /** Levers and `authorize` change instances without a diff. */
  observe(steps: readonly Step[]): void {
    if (this.#services.size === 0) return
    const others = steps.filter((step) => step.kind === 'services' && step.by !== 'owner')
    for (const name of changedNames(others)) this.#reviewSoon(name)
  }

  /** Aborts all holds. While some are still open, their instances drain, so that calls go to the next owners. Idempotent. */
  close(): void {
    const { tracker, registrations } = this.#parts
    tracker.off('diff', this.#receive)
    for (const service of this.#services.values()) service.close()
    for (const each of this.hasOpen ? registrations.list() : []) {
      const service = this.#services.get(each.instance.name)
      if (service?.hasOpen === true) void each.drainUntil(service.finish())
    }
  }

  #reviewSoon(name: string): void {
    this.#parts.afterEvents(() => this.#services.get(name)?.review(true))
  }

  #request(name: string, request: Request): void {
    const { isClosed, isShutDown } = this.#parts.lifecycle
    const service = isClosed ? undefined : (this.#services.get(name) ?? this.#join(name))
    if (request.signal?.aborted === true) request.reject(request.signal.reason)
    else if (service !== undefined) service.requests.add(request)
    else if (isClosed) answer(request, { is: 'ended', error: () => new RollcallError('ROLLCALL_CLOSED') })
    else if (isShutDown || this.#parts.registrations.hasEnded(name))
      answer(request, { is: 'ended', error: () => notOwner(name, request.key, HAS_ENDED) })
    else {
      const rule = 'must have an instance in this registry. Await serve, or call register, before hold'
      request.reject(argumentError('The service', name, rule))
    }
  }

  /** Undefined if this node has no instance of the service. */
  #join(name: string): ServiceHolds | undefined {
    const { tracker, lifecycle, closeHooks } = this.#parts
    if (!tracker.getByKey(SERVICE_TOPIC, name).some(({ node }) => node === tracker.id)) return undefined
    const service = new ServiceHolds(this.#parts, name, () => {
      this.#services.delete(name)
      leaveDrain()
    })
    this.#services.set(name, service)
    const leaveDrain = lifecycle.drain.add(service)
    closeHooks.add(this.#beforeGoodbye)
    service.review(true)
    return service
  }

  readonly #receive = ({ node, joins, leaves, updates }: Diff): void => {
    const { tracker, has } = this.#parts
    if (this.#services.size === 0 && tracker.count(ROSTER_TOPIC) === 0) return
    /** By service: whether its instances have changed. */
    const changed = new Map<string, boolean>()
    const updated = updates.map(({ entry }) => entry)
    for (const entries of [joins, leaves, updated]) {
      for (const { topic, key } of entries)
        if (topic === SERVICE_TOPIC) changed.set(key, true)
        else if (topic === ROSTER_TOPIC) changed.getOrInsert(key, false)
    }
    for (const [name, rereads] of changed) {
      const service = this.#services.get(name)
      if (service !== undefined) service.review(rereads)
      else if (has(ROSTER_TOPIC, name) && !tracker.closed) this.#join(name)
    }
    if (node !== tracker.id) this.#meet(joins)
    for (const entry of [...leaves, ...updated]) this.#serviceOf(entry)?.reviewKey(entry.key)
  }

  /**
   * A node that comes up may have just woken from a pause, and may answer a probe before it has marked its claims as ending. So
   * its claims evict a holder only after another sync.
   */
  #meet(joins: readonly Entry<Json>[]): void {
    const { deliveries, afterEvents } = this.#parts
    const contested: Entry<Json>[] = []
    for (const entry of joins)
      if (this.#serviceOf(entry)?.reviewKey(entry.key) === 'held') contested.push(entry)
    if (contested.length === 0) return
    const settle = (): void => contested.forEach((entry) => this.#serviceOf(entry)?.yieldIfYounger(entry.key))
    if (joins.some(({ topic }) => topic === NODE_TOPIC))
      void deliveries.exchanged().then(() => afterEvents(settle))
    else settle()
  }

  /** Undefined unless the entry is a claim in a service of this node. */
  #serviceOf({ topic, meta }: Entry<Json>): ServiceHolds | undefined {
    return topic === HOLD_TOPIC && isRecord(meta) ? this.#services.get(meta['service'] as string) : undefined
  }

  readonly #beforeGoodbye: CloseHook = () => {
    const { clock, log, lifecycle } = this.#parts
    const graceMs = this.#parts.graceMs()
    const onCut = (lost: Lost): void => log.drainCut(graceMs, [lost])
    this.close()
    // The drain of a shutdown has its own deadline.
    const finished = this.#services
      .values()
      .map((service) =>
        lifecycle.isShutDown ? service.finish() : finishWithin(service, clock, graceMs, onCut),
      )
    return { work: Promise.all(finished).then(() => undefined) }
  }
}
