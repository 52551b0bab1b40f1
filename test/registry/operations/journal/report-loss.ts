import type { Registry } from '../../../../src/index.ts'
import { localNodeOf } from '../../../../src/tracker/local-node.ts'
import type { PubSubLoss } from '../../../../src/tracker/pubsub-port.ts'

/** Tells the node of a loss, as a pubsub does. By default, the sender of `chat` has dropped one message. */
export function reportLoss(registry: Registry, loss: Partial<PubSubLoss> = {}): void {
  for (const listener of localNodeOf(registry).pubsub.lossListeners)
    listener({ name: 'chat', node: undefined, side: 'sender', count: 1, reason: 'overflow', ...loss })
}
