import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { blame, guarded } from '../../base/owned-callbacks.ts'
import type { NodeInfo } from '../../tracker/types.ts'
import { argumentError, isRecord } from '../../base/validation.ts'
import { toInstance, type ServiceEntry } from '../definition/instance.ts'
import { FIELD_FAULTS } from '../definition/validation.ts'
import type { Authorize } from '../api/types.ts'
import type { ServiceChange } from '../state/service-changes.ts'
import type { RegistryNode } from '../api/node.ts'

/** The answer about one entry. */
interface Verdict {
  /** As its owner wrote it. */
  readonly entry: ServiceEntry
  /** As readers see it: perhaps in another zone. Undefined: it is refused. */
  readonly shown: ServiceEntry | undefined
  readonly round: number
}

/**
 * Asks the option `authorize` about each write of another node, and replaces what the owner wrote by what readers may
 * see. It stores nothing until the option is used.
 */
export class Authorizer {
  #authorize: Authorize | undefined
  readonly #local: Pick<RegistryNode, 'tracker' | 'nodeInfo'>
  /** The entries of nodes that are up, refused or not. By node and ref. */
  readonly #present = new Map<NodeId, Map<number, Verdict>>()
  /** By the entry as written, and as shown. A node that was down comes back with the same entries. */
  readonly #verdicts = new WeakMap<ServiceEntry, Verdict>()
  /** Refused entries that were reported. */
  readonly #reported = new WeakSet<ServiceEntry>()
  /** Rises with each `reauthorize`: older verdicts no longer count. */
  #round = 0

  constructor(authorize: Authorize | undefined, local: Pick<RegistryNode, 'tracker' | 'nodeInfo'>) {
    this.#authorize = authorize
    this.#local = local
  }

  get isUsed(): boolean {
    return this.#authorize !== undefined
  }

  /**
   * Replaces the option. The new one counts for new writes, and for all others after `reauthorize`.
   *
   * @param shown - all entries that readers see now
   */
  change(authorize: Authorize, shown: Iterable<ServiceEntry>): void {
    const wasUsed = this.isUsed
    this.#authorize = authorize
    if (wasUsed) return
    for (const entry of shown) {
      if (entry.node !== this.#local.tracker.id) this.#remember({ entry, shown: entry, round: this.#round })
    }
  }

  /** Converts the changes that a node made to those that readers see. */
  review(node: NodeId, changes: readonly ServiceChange[]): readonly ServiceChange[] {
    if (node === this.#local.tracker.id || !this.isUsed) return changes
    const info = this.#local.nodeInfo(node)
    return changes.flatMap((change) => this.#review(info, change))
  }

  /** Asks about all present entries again. Returns the changes for readers. */
  reauthorize(): readonly ServiceChange[] {
    this.#round++
    return [...this.#present].flatMap(([node, verdicts]) => {
      const info = this.#local.nodeInfo(node)
      return [...verdicts.values()].flatMap(({ entry, shown }) => this.#turn(info, shown, entry))
    })
  }

  /** Asks again about an entry that readers saw before its node fell silent. Undefined: it is refused now. */
  reviewSilent(shown: ServiceEntry): ServiceEntry | undefined {
    const { entry } = this.#verdicts.get(shown) ?? { entry: shown }
    return this.#ask(this.#local.nodeInfo(entry.node), entry).shown
  }

  /** Whether this entry of a node that is up is hidden. */
  isRefused({ node, ref }: Pick<ServiceEntry, 'node' | 'ref'>): boolean {
    const verdict = this.#present.get(node)?.get(ref)
    return verdict !== undefined && verdict.shown === undefined
  }

  /** Whether the last verdict on this entry was a refusal. Its node may be down. */
  hasRefused(entry: Entry<Json>): boolean {
    const verdict = this.#verdicts.get(entry as ServiceEntry)
    return verdict !== undefined && verdict.shown === undefined
  }

  clear(): void {
    this.#present.clear()
  }

  #review(info: NodeInfo | undefined, change: ServiceChange): readonly ServiceChange[] {
    const { kind, entry } = change
    if (kind === 'rejected') return [change]
    const before = this.#present.get(entry.node)?.get(entry.ref)?.shown
    if (kind !== 'down') return this.#turn(info, before, entry)
    this.#forget(entry)
    if (before === entry) return [change]
    return before === undefined ? [] : [{ ...change, entry: before }]
  }

  /** The changes for readers who saw `before`, and may see `entry` if it is authorized. */
  #turn(
    info: NodeInfo | undefined,
    before: ServiceEntry | undefined,
    entry: ServiceEntry,
  ): readonly ServiceChange[] {
    const verdict = this.#ask(info, entry)
    const { shown } = verdict
    this.#remember(verdict)
    if (shown !== undefined) {
      if (before === undefined) return [{ kind: 'up', entry: shown }]
      return before === shown ? [] : [{ kind: 'changed', entry: shown, previous: before }]
    }
    const changes: ServiceChange[] = []
    if (!this.#reported.has(entry)) {
      this.#reported.add(entry)
      changes.push({ kind: 'rejected', entry, code: 'ROLLCALL_SERVICE_UNAUTHORIZED', fault: REFUSED })
    }
    if (before !== undefined) changes.push({ kind: 'down', entry: before, why: 'unauthorized' })
    return changes
  }

  /** Calls the option, unless it was asked about this write in this round. */
  #ask(info: NodeInfo | undefined, entry: ServiceEntry): Verdict {
    const known = this.#verdicts.get(entry)
    if (known?.round === this.#round) return known
    const decided = info && this.#decide(info, entry)
    const before = known?.shown
    // The same object means that nothing changed for readers.
    const shown = decided && before?.meta.zone === decided.meta.zone ? (before ?? decided) : decided
    const verdict = { entry, shown, round: this.#round }
    this.#verdicts.set(entry, verdict)
    if (shown !== undefined) this.#verdicts.set(shown, verdict)
    return verdict
  }

  #decide(info: NodeInfo, entry: ServiceEntry): ServiceEntry | undefined {
    try {
      const answer: unknown = guarded(this.#authorize)?.(info, toInstance(entry, info.name))
      if (typeof answer === 'boolean') return answer ? entry : undefined
      return inZone(entry, readZone(answer))
    } catch (error) {
      blame(this.#authorize, error)
      return undefined
    }
  }

  #remember(verdict: Verdict): void {
    const { node, ref } = verdict.entry
    this.#present.getOrInsertComputed(node, () => new Map()).set(ref, verdict)
  }

  #forget({ node, ref }: ServiceEntry): void {
    const verdicts = this.#present.get(node)
    verdicts?.delete(ref)
    if (verdicts?.size === 0) this.#present.delete(node)
  }
}

const REFUSED = 'the option authorize refuses it'

/** Throws `ROLLCALL_INVALID_OPTION` unless the answer is `{ zone }`. */
function readZone(answer: unknown): string | undefined {
  const zone = isRecord(answer) ? answer['zone'] : undefined
  const isZone = isRecord(answer) && 'zone' in answer && (zone === undefined || !FIELD_FAULTS.zone(zone))
  if (isZone) return zone as string | undefined
  throw argumentError(
    'The result of authorize',
    answer,
    'must be true, false or { zone }',
    'ROLLCALL_INVALID_OPTION',
  )
}

function inZone(entry: ServiceEntry, zone: string | undefined): ServiceEntry {
  const { zone: claimed, ...meta } = entry.meta
  if (zone === claimed) return entry
  return Object.freeze({ ...entry, meta: Object.freeze(zone === undefined ? meta : { ...meta, zone }) })
}
