import type { NodeId } from '../../core/frame.ts'
import type { Awaited } from './agreement.ts'
import type { Obstacle, Eligibility, EligibilityParts } from './eligibility.ts'

export const OBSTACLES = {
  paused: 'this process was paused for half of downPeriodMs, so another one may have taken its keys',
  behind: 'this node is joining its cluster, or catches up after a pause',
  partial: 'this node has no room for the entries of another node of the service (maxReplicaBytes)',
} as const

export const NONE_READY = 'no instance is ready'

type ReasonsParts = Pick<EligibilityParts, 'tracker' | 'nodeInfo' | 'majority'>

/** Says in words why this process does not get a key of a service, for errors and for the log. */
export class Reasons {
  readonly #parts: ReasonsParts
  readonly #name: string
  readonly #eligibility: Pick<Eligibility, 'isOut'>

  constructor(parts: ReasonsParts, name: string, eligibility: Pick<Eligibility, 'isOut'>) {
    this.#parts = parts
    this.#name = name
    this.#eligibility = eligibility
  }

  nameOf(node: NodeId): string {
    return this.#parts.nodeInfo(node)?.name || node
  }

  ofObstacle(obstacle: Obstacle): string {
    return obstacle === 'minority' ? this.#parts.majority.whyGivenUp(this.#name) : OBSTACLES[obstacle]
  }

  /** Undefined if the node answers. */
  ofSilence(node: NodeId): string | undefined {
    const suspicion = this.#parts.tracker.suspicionOf(node)
    return suspicion === 'unanswered' || suspicion === 'unreachable' ? this.#noAnswer(node) : undefined
  }

  ofEnding(holder: NodeId): string {
    return this.ofSilence(holder) ?? `${this.nameOf(holder)} was told to release it, and has not`
  }

  ofFreeKey(owner: NodeId): string {
    const why = this.#eligibility.isOut(owner)
      ? 'takes no keys at present'
      : 'leaves it free. Each instance of the service must keep asking for it'
    return this.ofSilence(owner) ?? `it belongs to ${this.nameOf(owner)}, which ${why}`
  }

  ofAwaited(awaited: Awaited): string {
    if (awaited.is === 'first answers')
      return 'the other nodes have not confirmed the instance of this process'
    if (awaited.is === 'answer') return this.#noAnswer(awaited.node)
    return (
      this.ofSilence(awaited.node) ?? `${this.nameOf(awaited.node)} knows an instance that this node does not`
    )
  }

  #noAnswer(node: NodeId): string {
    return `${this.nameOf(node)} does not answer, and may hold it`
  }
}
