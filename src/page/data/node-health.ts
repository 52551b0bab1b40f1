import type { NodeInfo } from '../../tracker/types.ts'
import type { Tone } from './format.ts'
import { toneOfEnd } from './tones.ts'

/** What one node believes of another. */
export interface Belief {
  readonly status: string
  readonly reason?: string | null | undefined
  readonly suspicion?: string | null | undefined
}

/** Whether it has proof that the process no longer runs. Silence is no proof. */
export const isDead = ({ reason }: Belief): boolean => reason === 'refused'

/** A belief in words. A node that has left, or was replaced by its restart, is no fault. */
export function healthOfNode(belief: Belief): { readonly tone: Tone; readonly text: string } {
  const { status, reason, suspicion } = belief
  if (status === 'up') return suspicion ? { tone: 'warn', text: suspicion } : { tone: 'good', text: 'up' }
  if (!reason) return { tone: 'warn', text: status }
  const tone = toneOfEnd(reason)
  return { tone, text: tone === 'neutral' ? reason : `${isDead(belief) ? 'dead' : 'down'}: ${reason}` }
}

/** A text that changes when a node comes, goes or restarts, and when its health changes. */
export const fingerprintOf = (nodes: readonly NodeInfo[]): string =>
  nodes
    .map((node) => `${node.id} ${node.incarnation} ${healthOfNode(node).text}`)
    .sort()
    .join()

/** Whether something is wrong with the node. */
export const isDoubt = (belief: Belief): boolean => ['bad', 'warn'].includes(healthOfNode(belief).tone)
