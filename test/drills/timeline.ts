import assert from 'node:assert/strict'
import type { Mark } from './trace.ts'

/** How the client stopped calling a node. Times are ms since the fault. */
export interface Timeline {
  /** A node noticed the fault. */
  readonly evidenceMs: number
  /** The registry of the client changed the instance. */
  readonly revisionMs: number
  /** A watch of the client got a list without the instance. */
  readonly resolverMs: number
  /** The last attempt at the instance began. Undefined: none began after the fault. */
  readonly lastAttemptMs: number | undefined
  /** The registry of the client dropped the instance. Undefined: it stayed listed. */
  readonly removalMs: number | undefined
}

/**
 * Reads the timeline of a node from the marks of the client, and asserts its order. The marks must begin at the fault, and end
 * before the node returns. The last attempt may come early, because the client also avoids suspected nodes.
 */
export function timelineOf(
  marks: readonly Mark[],
  node: string,
  faultAt: number,
  evidenceAt: number,
): Timeline {
  const own = marks.filter((mark) => mark.node === node)
  const resolver = own.findLast(({ kind }) => kind === 'unresolved')
  assert(resolver !== undefined, `the watch of the client still has ${node}`)
  const revision = own.findLast(
    ({ kind, at }) => (kind === 'service_changed' || kind === 'service_down') && at <= resolver.at,
  )
  assert(revision !== undefined, `the watch lost ${node} without a change of the registry`)
  assert(faultAt <= evidenceAt, 'the evidence came before the fault')
  assert(evidenceAt <= revision.at, `the registry changed ${node} before the evidence`)
  const lastAttempt = own.findLast(({ kind }) => kind === 'attempt')
  assert(
    lastAttempt === undefined || lastAttempt.revision! < resolver.revision!,
    `the client chose ${node} at revision ${lastAttempt?.revision}, but the watch lost it at ${resolver.revision}`,
  )
  const removal = own.find(({ kind, at }) => kind === 'service_down' && at >= revision.at)
  return {
    evidenceMs: evidenceAt - faultAt,
    revisionMs: revision.at - faultAt,
    resolverMs: resolver.at - faultAt,
    lastAttemptMs: lastAttempt && lastAttempt.at - faultAt,
    removalMs: removal && removal.at - faultAt,
  }
}
