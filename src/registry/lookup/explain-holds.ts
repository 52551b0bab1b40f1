import { printValue } from '../../base/validation.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Explanation } from '../api/lookups.ts'
import type { Claim } from '../state/claims.ts'

/** Adds how many keys each instance holds. */
export function withHeldKeys(
  explanations: readonly Explanation[],
  counts: ReadonlyMap<string, number>,
): Explanation[] {
  return explanations.map((explanation) => {
    const heldKeys = counts.get(explanation.instance?.id ?? '')
    return heldKeys === undefined ? explanation : { ...explanation, heldKeys }
  })
}

/**
 * Adds the holders of a key to explanations. A hold lasts until its release, so its instance may be gone. Such a holder gets an
 * explanation of its own.
 */
export function withHolds(
  explanations: readonly Explanation[],
  key: string,
  claims: readonly Claim[],
  nameOf: (node: NodeId) => string,
): Explanation[] {
  const all = [...explanations]
  for (const { service, node, instance: id, since, isEnding } of claims) {
    const at = all.findIndex(({ instance }) => instance?.id === id)
    const holder: Explanation = all[at] ?? {
      instance: undefined,
      node,
      returned: false,
      reason: 'unlisted',
      text: `${service} on ${nameOf(node)} has ended, or is hidden by a freeze`,
    }
    // Another node may send a number that is no date.
    const time = Number.isNaN(new Date(since).getTime()) ? 'an unknown time' : new Date(since).toISOString()
    const waits =
      holder.instance?.state === 'ready' && !isEnding ? '' : ', and the next holder waits for its release'
    const text = `${holder.text}. It has held ${printValue(key)} since ${time}${waits}`
    all[at < 0 ? all.length : at] = { ...holder, text, heldSince: since }
  }
  return all
}
