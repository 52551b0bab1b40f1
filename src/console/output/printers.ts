import type { Args, QuestionName } from '../../questions/questions.ts'
import type { Instance } from '../../registry/api/types.ts'
import type { PubSubStatus } from '../../registry/operations/doctor/types.ts'
import { printEntries, printTopics } from './entries.ts'
import { printHistory, printPastLookup } from './journal.ts'
import { printLevers } from './lever-views.ts'
import { printPubSubs } from './pubsubs.ts'
import { printExplanations, printNodes, printServices } from './views.ts'

export type Printer = (answer: never, width: number, args: Args) => string

/** How the command and the prompt show the answer to a question. Those that are missing have code of their own in both. */
export const PRINTERS: Readonly<Partial<Record<QuestionName, Printer>>> = {
  nodes: printNodes,
  topics: printTopics,
  list: printEntries,
  explain: printExplanations,
  why: printPastLookup,
  history: printHistory,
  levers: printLevers,
  pubsubs: (list: readonly PubSubStatus[], width, { name }) => printPubSubs(list, width, name !== undefined),
  // They belong to the node that answers, which never suspects itself.
  drain: (list: readonly Instance[], width) =>
    list.length === 0 ? '(nothing to drain)' : printServices(list, [], width),
}
