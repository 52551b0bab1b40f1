import { RollcallError } from '../../base/errors.ts'
import type { RegistryNode } from '../api/node.ts'
import type { Diff, NodeInfo } from '../../tracker/types.ts'
import { throwUncaught } from '../../base/uncaught.ts'
import type { Line } from './line.ts'

const VERDICTS = ['node_up', 'node_suspected', 'node_flapping', 'node_recovered'] as const
const LOSSES = ['node_dead', 'node_purged'] as const

/**
 * Gives the events of a tracker to the line. Returns a function that ends it.
 *
 * @param closed - called when the tracker has closed
 */
export function followTracker(
  { tracker, knowledge, stalled }: Pick<RegistryNode, 'tracker' | 'knowledge' | 'stalled'>,
  line: Line,
  closed: (reason: RollcallError) => void,
): () => void {
  const onDiff = (diff: Diff): void => line.receive(diff)
  const onVerdict = ({ node }: { readonly node: NodeInfo }): void => line.reviewNode(node.id, false)
  const onLoss = ({ node }: { readonly node: NodeInfo }): void => line.reviewNode(node.id, true)
  const onIsolated = (): void => line.degrade('isolated', true)
  const onIsolationEnded = (): void => line.degrade('isolated', false)
  const onError = (error: RollcallError): void => {
    // An `error` event without listeners is thrown. Our own listener must not prevent that.
    if (tracker.listenerCount('error') === 1) throwUncaught(error)
    closed(error)
  }
  const onClose = (): void => closed(new RollcallError('ROLLCALL_CLOSED'))
  const each = (method: 'on' | 'off'): void => {
    tracker[method]('diff', onDiff)
    for (const event of VERDICTS) tracker[method](event, onVerdict)
    for (const event of LOSSES) tracker[method](event, onLoss)
    tracker[method]('isolated', onIsolated)[method]('isolation_ended', onIsolationEnded)
    tracker[method]('error', onError)[method]('close', onClose)
  }
  each('on')
  let [hasStalled, wasBehind] = [false, false]
  const review = (): void => {
    const isBehind = hasStalled || !knowledge.has('caughtUp')
    if (isBehind === wasBehind || tracker.closed) return
    wasBehind = isBehind
    line.enqueue(() => line.degrade('behind', isBehind))
  }
  knowledge.watch(review)
  stalled.onChange = (hasAny) => {
    hasStalled = hasAny
    review()
  }
  return () => each('off')
}
