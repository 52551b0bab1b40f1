import type { PubSubLoss } from '../../../tracker/pubsub-port.ts'
import type { ViewedLoss } from '../../../tracker/views/types.ts'
import { countOf, short, timeOf } from '../../observers/words.ts'

const REASONS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    overflow: 'more than maxQueueBytes waited',
    down: 'the member was down',
    unconfirmed: 'the pubsub closed before the member confirmed',
    burst: 'one turn of the event loop published more than maxQueueBytes',
    stopped: 'the node had stopped',
    'not-joined': 'the node had not joined its cluster',
    'no-member': 'they were for no member that was up',
    gap: 'the sender gave up, or was killed or cut off',
  } satisfies Record<PubSubLoss['reason'], string>),
)

/** Puts a loss into words. `who` has noticed it, and `other` is the name of the member on the other side. */
export function describeLoss(
  { name, side, reason, count, forMs }: Omit<ViewedLoss, 'node' | 'agoMs'>,
  who: string,
  other: string | undefined,
): string {
  const [verb, preposition] = side === 'sender' ? ['dropped', 'for'] : ['missed', 'from']
  const what = count === 0 ? `may have ${verb} messages` : `${verb} ${countOf(count, 'message')}`
  const member = other === undefined ? '' : ` ${preposition} ${other}`
  const time = forMs < 1_000 ? '' : ` within ${timeOf(forMs)}`
  return `${who} ${what} of the pubsub ${short(name)}${member}${time}: ${REASONS.get(reason) ?? short(reason)}`
}
