import type { NodeId } from '../../core/frame.ts'
import type { HintKind } from '../../core/life/member.ts'
import type { Hint } from '../../wire/gossip.ts'

/** Anybody can invent nodes that report. A node lists fewer neighbours than this. */
const MAX_REPORTERS = 64

/** When hints about an incarnation were last sent or received. */
export interface LastHints {
  readonly at: number
  /** The first of those that the node has not answered. */
  readonly firstAt: number
  /** The last one that only asked for a beat. */
  readonly askedAt: number
  /** The last one that called all nodes. */
  readonly rollCallAt: number
  /** The last one that said that the node is lost. */
  readonly lossAt: number
  /** The latest time at which a sender of a hint had heard the node. Infinity: no hint has told it. */
  readonly silentSince: number
  /** The nodes that have called it silent or lost since `firstAt`. */
  readonly reporters: readonly NodeId[]
  readonly challenge: number | undefined
  readonly challengeAt: number
}

export const NO_HINTS: LastHints = {
  at: -Infinity,
  firstAt: -Infinity,
  askedAt: -Infinity,
  rollCallAt: -Infinity,
  lossAt: -Infinity,
  silentSince: Infinity,
  reporters: [],
  challenge: undefined,
  challengeAt: -Infinity,
}

export function kindOf({ rollCall, silentMs, lost = false }: Hint): HintKind {
  if (silentMs !== undefined) return 'silent'
  return lost || rollCall ? 'lost' : 'late'
}

/**
 * @param author - undefined if it has left, and so is no witness any more
 * @param heardAt - when the node of the hint was last heard here
 */
export function addHint(
  last: LastHints,
  hint: Hint,
  author: NodeId | undefined,
  heardAt: number,
  now: number,
): LastHints {
  const { rollCall, silentMs, challenge } = hint
  const isFirst = heardAt >= last.firstAt
  const known = isFirst ? Infinity : last.silentSince
  const told = silentMs === undefined ? known : now - silentMs
  const reporters = isFirst ? [] : last.reporters
  const isReporter = author !== undefined && kindOf(hint) !== 'late' && reporters.length < MAX_REPORTERS
  return {
    reporters: isReporter && !reporters.includes(author) ? [...reporters, author] : reporters,
    at: now,
    firstAt: isFirst ? now : last.firstAt,
    askedAt: kindOf(hint) === 'late' ? now : last.askedAt,
    rollCallAt: rollCall ? now : last.rollCallAt,
    lossAt: kindOf(hint) === 'lost' ? now : last.lossAt,
    silentSince: known === Infinity ? told : Math.max(known, told),
    challenge: challenge ?? last.challenge,
    challengeAt: challenge === undefined ? last.challengeAt : now,
  }
}
