import type { NodeId } from '../../core/frame.ts'
import { invalid } from '../../wire/check.ts'
import { viewText } from '../../wire/view-message.ts'
import { decodeView } from '../../wire/view.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Report } from '../types.ts'
import type { ExaminedNode, NoAnswerReason } from './types.ts'
import { reportFault, requestView } from './view-stream.ts'

/** The way to a node: a neighbour first, and the node itself last. */
export type Route = readonly [NodeId, ...NodeId[]]

/** Asks the last node of a route for its view, and verifies its signature. Never rejects. */
export async function askView(
  { clock, transport }: ResolvedTrackerOptions,
  report: Report,
  [peer, ...path]: Route,
  maxBytes: number,
  signal: AbortSignal,
): Promise<ExaminedNode | NoAnswerReason> {
  const id = path.at(-1) ?? peer
  const nonce = crypto.randomUUID()
  const [askedAt, askedWallMs] = [clock.now(), clock.wallNow()]
  const pages: Uint8Array[] = []
  let answeredAt: number | undefined
  let result: ExaminedNode | NoAnswerReason = 'unreachable'
  const verify = (signature: string): ExaminedNode => {
    const bytes = Buffer.concat(pages)
    if (!transport.verify(id, viewText(nonce, bytes), signature))
      throw invalid(`the view of ${id} has a wrong signature: that node or one on the way is faulty`)
    const { view, wallMs, heldMs } = decodeView(bytes)
    const roundTripMs = Math.max(0, (answeredAt ?? askedAt) - askedAt - heldMs)
    const clockOffsetMs = Math.round(wallMs - askedWallMs - roundTripMs / 2) || 0
    return { id, ...view, clockOffsetMs, roundTripMs: Math.ceil(roundTripMs) }
  }
  try {
    await requestView(transport, peer, { nonce, path, maxBytes }, signal, (answer) => {
      answeredAt ??= clock.now()
      if (answer.kind === 'page') pages.push(answer.bytes)
      else result = answer.kind === 'refusal' ? answer.reason : verify(answer.signature)
    })
    return result
  } catch (error) {
    if (signal.aborted) return 'timeout'
    return reportFault(report, peer, error) ? 'invalid' : 'unreachable'
  }
}
