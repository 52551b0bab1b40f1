import type { RegistryNode } from '../../api/node.ts'
import type { PubSubLoss } from '../../../tracker/pubsub-port.ts'
import { LossRuns, type LossRun } from '../../../tracker/views/loss-runs.ts'
import type { NodeInfo } from '../../../tracker/types.ts'
import { incarnationOf, instanceId, ownerOf } from '../../definition/instance.ts'
import type { ProbeRun } from '../../health/types.ts'
import type { Instance } from '../../api/types.ts'
import type { Lever, LeverAuthor, LeverEndReason } from '../../api/levers.ts'
import type { ServiceIndex } from '../../state/service-index.ts'
import { BoundedLog } from './bounded-log.ts'
import { sizeOfChanges, sizeOfStale, STEP_BYTES, VERDICT_EVENTS } from './steps.ts'
import type { NodeVerdict, Note, OutlierStep, Header, Step } from './steps.ts'
import type { Observer, Step as IndexStep } from '../../state/steps.ts'

/** Notes have their own part of the memory. So many changes of services cannot push them out, nor the reverse. */
const NOTE_SHARE = 1 / 4
/** Losses of messages have this part of the share of notes. So they cannot push out the verdicts that explain them. */
const LOSS_SHARE = 1 / 4
/** A loss that goes on gets one record in this time. */
const LOSS_RECORD_MS = 60_000

export interface JournalPorts extends Pick<RegistryNode, 'tracker' | 'clock' | 'nodeInfo' | 'pubsub'> {
  readonly index: ServiceIndex
  readonly maxJournalBytes: number
}

/** The payload of the events in `VERDICT_EVENTS`. */
interface VerdictEvent {
  readonly node: NodeInfo
  readonly reason?: NodeVerdict['reason']
}

/**
 * Keeps the last steps of what lookups see, and the last verdicts, levers and losses. It makes one object for each diff, none for
 * an entry, and no text. `history.ts` and `why.ts` read it.
 *
 * With the default size, it holds about 3,600 single changes of a service with an address and no metadata. If one step is
 * larger than the journal, the steps begin again after it, and only the verdicts and levers stay.
 */
export class Journal implements Observer {
  readonly #ports: JournalPorts
  readonly #steps: BoundedLog<Step>
  readonly #notes: BoundedLog<Note>
  readonly #losses: BoundedLog<Note>
  #horizon: Pick<Header, 'at' | 'revision'>
  #order = 0
  #unfollow: () => void = () => undefined

  constructor(ports: JournalPorts) {
    const { maxJournalBytes, clock } = ports
    this.#ports = ports
    this.#horizon = { at: clock.wallNow(), revision: 0 }
    this.#notes = new BoundedLog(maxJournalBytes * NOTE_SHARE * (1 - LOSS_SHARE))
    this.#losses = new BoundedLog(maxJournalBytes * NOTE_SHARE * LOSS_SHARE)
    this.#steps = new BoundedLog(maxJournalBytes * (1 - NOTE_SHARE), ({ at, revision }) => {
      this.#horizon = { at, revision }
    })
  }

  /** The earliest state that the steps lead back to. */
  get horizon(): Pick<Header, 'at' | 'revision'> {
    return this.#horizon
  }

  /** A new list, oldest first. */
  steps(): Step[] {
    return this.#steps.list()
  }

  /** A new list. `inOrder` sorts it. */
  notes(): Note[] {
    return [...this.#notes.list(), ...this.#losses.list()]
  }

  /** Keeps the verdicts of the tracker and the losses of its pubsubs, until `stop`. */
  start(): void {
    const { tracker, pubsub, clock } = this.#ports
    const runs = new LossRuns(clock, ({ firstAt }) => firstAt + LOSS_RECORD_MS)
    const onLoss = (loss: PubSubLoss): void => this.#lost(runs.add(loss))
    pubsub.lossListeners.add(onLoss)
    const listeners = VERDICT_EVENTS.map((kind) => {
      const listener = (event: VerdictEvent): void => this.#judged(kind, event)
      tracker.on(kind, listener)
      return { kind, listener }
    })
    this.#unfollow = () => {
      pubsub.lossListeners.delete(onLoss)
      for (const { kind, listener } of listeners) tracker.off(kind, listener)
    }
  }

  /** Drops everything. */
  stop(): void {
    this.#unfollow()
    this.#steps.clear()
    this.#notes.clear()
    this.#losses.clear()
    this.#horizon = this.#header(0)
  }

  /** Cost: one pass over the changes. */
  observe(steps: readonly IndexStep[]): void {
    for (const step of steps)
      if (step.kind !== 'services' || step.changes.length > 0) this.#steps.add(this.#keep(step))
  }

  /** A lever came into force, or it ended for this reason. */
  leverChanged(lever: Lever, { id: node, name: nodeName }: LeverAuthor, reason?: LeverEndReason): void {
    this.#notes.add({
      kind: reason === undefined ? 'lever_pulled' : 'lever_ended',
      lever,
      reason,
      node,
      nodeName,
      incarnation: this.#ports.nodeInfo(node)?.incarnation ?? 0,
      ...this.#header(STEP_BYTES + 2 * JSON.stringify(lever).length),
    })
  }

  probeFailed(
    { id: instance, name: service, version, node, nodeName }: Instance,
    { probe, result: reason }: ProbeRun,
  ): void {
    const owner = { node, nodeName, incarnation: incarnationOf(instance) }
    const header = this.#header(STEP_BYTES + service.length + instance.length)
    this.#notes.add({ kind: 'probe_failed', service, version, instance, probe, reason, ...owner, ...header })
  }

  /** Adds the time to a step, and the names that may change later. */
  #keep(step: IndexStep): Step {
    const { tracker, index, maxJournalBytes } = this.#ports
    switch (step.kind) {
      case 'services': {
        const { kind, node, changes, by, reason, reasons } = step
        const { order, at, now, revision, bytes } = this.#header(sizeOfChanges(step, maxJournalBytes))
        const nodeName = index.nodes.nameOf(node)
        // Field by field: `...` is slower, and this runs for each diff.
        return { kind, order, at, now, revision, bytes, node, nodeName, changes, by, reason, reasons }
      }
      case 'outlier':
      case 'outlier_ended': {
        const { service, instance } = step
        const node = ownerOf(instance)
        const owner = { node, nodeName: index.nodes.nameOf(node), incarnation: incarnationOf(instance) }
        const reason = step.kind === 'outlier_ended' ? this.#whyStillUnused(service, instance) : undefined
        return { ...step, ...owner, reason, ...this.#header(STEP_BYTES + service.length + instance.length) }
      }
      case 'degraded':
      case 'restored': {
        const { id: node, name: nodeName } = tracker
        const incarnation = this.#ports.nodeInfo(node)?.incarnation ?? 0
        return { ...step, node, nodeName, incarnation, ...this.#header(STEP_BYTES) }
      }
      case 'stale':
        return { ...step, ...this.#header(sizeOfStale(step, maxJournalBytes)) }
      case 'suspicion':
      case 'host':
        return { ...step, ...this.#header(STEP_BYTES) }
    }
  }

  /** Cost: one pass over the instances of the service, which the next lookup makes anyway after such a step. */
  #whyStillUnused(service: string, id: string): OutlierStep['reason'] {
    const { index } = this.#ports
    const node = ownerOf(id)
    const entries = index.get(service)?.entries ?? []
    if (!entries.some((entry) => entry.node === node && instanceId(entry) === id)) return 'gone'
    return index.nodes.suspicionOf(node) === undefined ? undefined : 'suspected'
  }

  #judged(kind: NodeVerdict['kind'], { node: info, reason }: VerdictEvent): void {
    const { id: node, name: nodeName, incarnation, silentMs } = info
    const { order, at, now, revision, bytes } = this.#header(STEP_BYTES + nodeName.length)
    this.#notes.add({ kind, order, at, now, revision, bytes, node, nodeName, incarnation, reason, silentMs })
  }

  #lost(run: LossRun | undefined): void {
    if (run === undefined) return
    const { tracker, nodeInfo } = this.#ports
    const { node = tracker.id } = run
    const { name: nodeName = '', incarnation = 0 } = nodeInfo(node) ?? {}
    const header = this.#header(2 * STEP_BYTES + nodeName.length)
    this.#losses.add({ kind: 'loss', run, who: tracker.name, node, nodeName, incarnation, ...header })
  }

  #header(bytes: number): Header {
    const { clock, index } = this.#ports
    return { order: ++this.#order, at: clock.wallNow(), now: clock.now(), revision: index.revision, bytes }
  }
}
