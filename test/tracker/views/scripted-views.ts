import type { SimNode } from '../../../src/testing/index.ts'
import type { Channel } from '../../../src/tracker/ports.ts'
import {
  decodeViewMessage,
  encodeViewMessage,
  VIEW_LIMITS,
  type ViewMessage,
  type ViewRequest,
} from '../../../src/wire/view-message.ts'
import { internalsOf } from '../../../src/tracker/internals.ts'

/** From now on, the node answers each request for a view with these messages. `ended` counts the broken streams. */
export function answerWith(
  node: SimNode,
  script: (request: ViewRequest) => Iterable<ViewMessage | Uint8Array>,
): { ended: number } {
  const counts = { ended: 0 }
  internalsOf(node.tracker).views.accept = async (_peer, channel) => {
    try {
      for await (const bytes of channel.messages) {
        for (const message of script(decodeViewMessage(bytes) as ViewRequest)) {
          await channel.send(message instanceof Uint8Array ? message : encodeViewMessage(message))
          // Otherwise an endless script would fill the whole window at one moment.
          await new Promise<void>((resolve) => node.clock.setTimer(resolve, 1))
        }
      }
    } catch {
      counts.ended++
    }
  }
  return counts
}

/** Opens a view stream from one node to its neighbour. */
export const openView = (from: SimNode, to: SimNode): Promise<Channel> =>
  from.transport.open(to.id, 'view', new AbortController().signal)

/** Sends one request, and resolves with the messages of the answer. A broken stream has none. */
export async function request(
  from: SimNode,
  to: SimNode,
  path: readonly string[] = [],
): Promise<ViewMessage[]> {
  try {
    const channel = await openView(from, to)
    const maxBytes = VIEW_LIMITS.maxViewBytes
    await channel.send(encodeViewMessage({ kind: 'request', nonce: 'nonce', path, maxBytes }))
    const answers: ViewMessage[] = []
    for await (const bytes of channel.messages) answers.push(decodeViewMessage(bytes))
    await channel.close()
    return answers
  } catch {
    return []
  }
}
