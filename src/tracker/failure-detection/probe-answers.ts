import type { RollcallError } from '../../base/errors.ts'
import type { NodeId } from '../../core/frame.ts'
import { encodeProbeMessage, type LinkNews, type ProbeMessage } from '../../wire/probe-message.ts'
import type { Channel } from '../ports.ts'
import { readProbes } from './probe-channel.ts'

/** Requests of one peer about other nodes that are handled at the same time. The answer to further ones is no. */
const MAX_REQUESTS = 8

/** What this node knows and does for one peer. */
export interface AnswerPorts {
  readonly heard: () => void
  readonly received: (news: LinkNews) => void
  /** The fields to add to the pong that is being sent. */
  readonly news: () => LinkNews
  /** Pings a node for the peer. */
  readonly reaches: (node: NodeId) => Promise<boolean>
  readonly agreesToRelease: () => boolean
  /** See `TwinSearch`. */
  readonly proofFor: (request: Extract<ProbeMessage, { kind: 'proofRequest' }>) => Promise<string>
  readonly rejected: (error: RollcallError) => void
}

/** Answers the probes and requests of a peer until the channel ends. */
export async function answerProbes(channel: Channel, ports: AnswerPorts): Promise<void> {
  let requests = 0
  const answerRequest = async (message: ProbeMessage): Promise<void> => {
    requests++
    const answer = await answerTo(message, ports, requests <= MAX_REQUESTS)
    requests--
    // The peer may have closed the channel meanwhile.
    if (answer !== undefined) await channel.send(encodeProbeMessage(answer)).catch(() => undefined)
  }
  const receive = async (message: ProbeMessage): Promise<void> => {
    ports.heard()
    if (message.kind === 'ping') {
      ports.received(message)
      await channel.send(encodeProbeMessage({ kind: 'pong', number: message.number, ...ports.news() }))
    } else void answerRequest(message)
  }
  await readProbes(channel, receive, ports.rejected)
}

/** Undefined if the message is no request. */
async function answerTo(
  message: ProbeMessage,
  ports: AnswerPorts,
  isFree: boolean,
): Promise<ProbeMessage | undefined> {
  const { kind, number } = message
  if (kind === 'pingRequest')
    return { kind: 'pingResult', number, alive: isFree && (await ports.reaches(message.node)) }
  if (kind === 'release') return { kind: 'releaseResult', number, agreed: ports.agreesToRelease() }
  if (kind !== 'proofRequest') return undefined
  return { kind: 'proof', number, signature: isFree ? await ports.proofFor(message) : '' }
}
