import { isError } from '../../base/realms.ts'
import type { NodeId } from '../../core/frame.ts'
import { RollcallError } from '../../base/errors.ts'
import { aboveLimit, invalid } from '../../wire/check.ts'
import {
  decodeViewMessage,
  encodeViewMessage,
  VIEW_LIMITS,
  type ViewMessage,
  type ViewRequest,
} from '../../wire/view-message.ts'
import type { Channel, Transport } from '../ports.ts'
import type { Report } from '../types.ts'

/** A message that answers a request. */
export type ViewAnswer = Exclude<ViewMessage, { kind: 'request' }>

const ENDED = new RollcallError('ROLLCALL_SYNC_FAILED', 'the view stream has ended')

/** Runs `work`, and then closes the channel. Aborts the channel if the work fails or the signal aborts. */
export async function useChannel(
  channel: Channel,
  signal: AbortSignal,
  work: () => Promise<void>,
): Promise<void> {
  const abort = (): void => channel.abort(ENDED)
  signal.addEventListener('abort', abort)
  try {
    signal.throwIfAborted()
    await work()
    await channel.close()
  } catch (error) {
    abort()
    throw error
  } finally {
    signal.removeEventListener('abort', abort)
  }
}

/**
 * Sends a request to a neighbour, and passes each message of the answer to `receive`. If it resolves, the last message was
 * a signature or a refusal. The pages have at most `maxBytes` together.
 *
 * Rejects if the channel breaks or the signal aborts, and as `decodeViewMessage` if the neighbour breaks a rule.
 */
export async function requestView(
  transport: Transport,
  peer: NodeId,
  request: ViewRequest,
  signal: AbortSignal,
  receive: (answer: ViewAnswer) => Promise<void> | void,
): Promise<void> {
  let channel: Channel
  try {
    channel = await transport.open(peer, 'view', signal)
  } catch (error) {
    signal.throwIfAborted()
    return receive({ kind: 'refusal', reason: isUnsupported(error) ? 'unsupported' : 'unreachable' })
  }
  await useChannel(channel, signal, async () => {
    await channel.send(encodeViewMessage({ kind: 'request', ...request }))
    let total = 0
    for await (const bytes of channel.messages) {
      const message = decodeViewMessage(bytes)
      if (message.kind === 'request') throw invalid('a request is no answer')
      if (message.kind !== 'page') return receive(message)
      // Otherwise an endless stream of small pages would cost much, and never reach the limit.
      if (message.bytes.length === 0 || total % VIEW_LIMITS.pageBytes !== 0)
        throw invalid('only the last page may be short, and none may be empty')
      total += message.bytes.length
      if (total > request.maxBytes) throw aboveLimit(`the view has more than ${request.maxBytes} bytes`)
      await receive(message)
    }
    throw ENDED
  })
}

const isUnsupported = (error: unknown): boolean =>
  isError(error) && error.cause instanceof RollcallError && error.cause.code === 'ROLLCALL_PROTOCOL_MISMATCH'

const FAULTS = new Set(['ROLLCALL_FRAME_INVALID', 'ROLLCALL_FRAME_LIMIT', 'ROLLCALL_MESSAGE_UNKNOWN'])

/** Reports the error as `rejected`, if it says that the peer broke a rule. Returns whether it does. */
export function reportFault(report: Report, from: NodeId, error: unknown): boolean {
  if (!(error instanceof RollcallError) || !FAULTS.has(error.code)) return false
  report('rejected', { from, code: error.code, message: error.message })
  return true
}
