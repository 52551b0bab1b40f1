import { countOf, listOf, nameOf, short, timeOf } from '../../observers/words.ts'
import { groupBy, type Check } from './look.ts'
import { recentLosses } from './pubsubs.ts'

/** The time of waiting shows that it has lasted. So one look is enough. */
const behind: Check = (_earlier, later) => {
  const late = later.views
    .flatMap((sender) => sender.pubsubs.links.flatMap((link) => (link.behind ? { ...link, sender } : [])))
    .sort((a, b) => b.behindMs - a.behindMs)
  return groupBy(late, ({ node }) => node).map(([node, links]) => ({
    code: 'pubsub-behind',
    severity: 'warning',
    summary: `${later.nameOf(node)} is behind with the messages of the pubsub ${listOf([...new Set(links.map(({ name }) => name))])}`,
    evidence: links.map(
      ({ sender, name, waiting, waitingBytes, behindMs }) =>
        `${nameOf(sender)} holds ${countOf(waiting, 'message')} of ${short(name)} for it (${countOf(waitingBytes, 'byte')}), the oldest for ${timeOf(behindMs)}`,
    ),
    cause: 'Its event loop is blocked, its listeners are slow, or the network is too slow for the messages.',
    advice: 'Relieve or restart it. A sender drops the oldest messages when more than maxQueueBytes wait.',
    nodes: [node],
    runbook: 'lost-messages',
  }))
}

/** A loss is over when a node tells of it. So one look is enough. */
const losses: Check = (_earlier, later) =>
  [...recentLosses(later)].map(([name, rows]) => {
    const isCertain = rows.some(({ count }) => count > 0)
    return {
      code: 'pubsub-losses',
      severity: isCertain ? 'warning' : 'info',
      summary: `The pubsub ${short(name)} ${isCertain ? 'has' : 'may have'} lost messages`,
      evidence: rows.map(({ text, agoMs }) => `${timeOf(agoMs)} ago, ${text}`),
      cause: 'A member was too slow or down, or a sender published too fast or ended too early.',
      advice:
        'Nothing is sent again, so let the receivers load their state. Run rollcall pubsubs to see who is behind.',
      nodes: [...new Set(rows.map(({ node }) => node))],
      runbook: 'lost-messages',
    }
  })

/** Checks of the messages between members. */
export const PUBSUB_CHECKS: readonly Check[] = [behind, losses]
