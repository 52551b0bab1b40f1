import { outsideRequests } from '../base/context.ts'
import type { Timer } from '../base/time/clock.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import { RepeatedWarnings } from '../tracker/log/repeated-warnings.ts'
import type { PubSubLoss } from '../tracker/pubsub-port.ts'

/** Why a sender gives up messages. */
export type DropReason = Exclude<PubSubLoss['reason'], 'gap'>

/** These can go on for long, so they are logged at a limited rate. */
const REPEATING: ReadonlySet<PubSubLoss['reason']> = new Set(['overflow', 'down', 'burst', 'no-member'])

/**
 * Counts the lost messages of a node at once, and reports them in the next turn. So `publish` never calls the program's logger while
 * a batch is half handed over, and a burst is one report.
 */
export class Losses {
  readonly #local: LocalNode
  readonly #warnings: RepeatedWarnings
  readonly #pending = new Map<string, PubSubLoss>()
  #turn: Timer | undefined
  #isStopped = false
  #hasLoggedStop = false

  constructor(local: LocalNode) {
    this.#local = local
    this.#warnings = new RepeatedWarnings(local.clock, local.warn)
  }

  add(loss: PubSubLoss): void {
    const { clock, pubsub } = this.#local
    const { name, node, side, reason, count } = loss
    const key = `${name}\n${node}\n${reason}`
    pubsub.counts[side === 'sender' ? 'dropped' : 'lost'] += count
    this.#pending.set(key, { ...loss, count: count + (this.#pending.get(key)?.count ?? 0) })
    if (this.#isStopped) this.#report()
    else this.#turn ??= outsideRequests(() => clock.setTimer(() => this.#report(), 0))
  }

  /** Logs a gap. It is called only if the program has no listener for the event `gap`. */
  logGap(name: string, node: NodeId): void {
    const text = `the pubsub ${JSON.stringify(name)} may have missed messages of ${this.#describe(node)}. Listen to its event gap to handle that`
    this.#warnings.warn({ kind: 'gap', where: `${name} ${node}`, text: () => text })
  }

  logNotJoined(name: string): void {
    const text =
      'ends its flush, although this node has not joined. Its messages are lost if it ends before it joins'
    this.#local.warn(`the pubsub ${JSON.stringify(name)} ${text}`)
  }

  logLoneSeed(name: string): void {
    const text =
      'has reached only a seed that had just started. If it has other members, they have missed its messages'
    this.#local.warn(`the pubsub ${JSON.stringify(name)} ${text}`)
  }

  stop(): void {
    this.#isStopped = true
    this.#report()
    this.#warnings.stop()
  }

  #report(): void {
    const losses = [...this.#pending.values()]
    this.#pending.clear()
    this.#turn?.cancel()
    this.#turn = undefined
    for (const loss of losses) {
      for (const listener of this.#local.pubsub.lossListeners) listener(loss)
      this.#log(loss)
    }
  }

  #log(loss: PubSubLoss): void {
    const { name, node, reason } = loss
    const text = this.#textOf(loss)
    if (text === undefined || (reason === 'stopped' && this.#hasLoggedStop)) return
    this.#hasLoggedStop ||= reason === 'stopped'
    const line = `the pubsub ${JSON.stringify(name)} ${text}`
    const where = reason === 'burst' ? name : `${name} ${node}`
    if (REPEATING.has(reason)) this.#warnings.warn({ kind: reason, where, text: () => line })
    else this.#local.warn(line)
  }

  #textOf({ node, reason, count }: PubSubLoss): string | undefined {
    const dropped = `has dropped ${count === 1 ? '1 message' : `${count} messages`}`
    switch (reason) {
      case 'overflow':
        return `${dropped} for ${this.#describe(node)}, for which more than maxQueueBytes waited`
      case 'burst':
        return `${dropped}, because those of one turn of the event loop exceeded maxQueueBytes`
      case 'no-member':
        return `${dropped} for which no member was up. Check the option to, and the name of the pubsub on the other nodes`
      case 'not-joined':
        return `${dropped}, because this node has not found the other members. Check that its seeds run`
      case 'unconfirmed':
        return `has closed, and ${this.#describe(node)} has not confirmed its last ${count} messages`
      case 'stopped':
        return `${dropped}, because this node has left the cluster. Further ones are only counted`
      case 'down':
        return `${dropped} for ${this.#describe(node)}, because it was down`
      // `logGap` logs a gap, and only if the program has no listener for the event.
      case 'gap':
        return undefined
    }
  }

  #describe(node: NodeId = ''): string {
    const name = this.#local.nodeInfo(node)?.name
    return `the node ${name === undefined ? node : `${name} (${node})`}`
  }
}
