import type { NodeId } from '../../core/frame.ts'
import { isSecretFailure } from './stack/secret-failures.ts'

/** Why a dial failed. */
export type DialFailure =
  /** Nothing answered in time. */
  | 'unreachable'
  /** The address belongs to this node. */
  | 'self'
  /** A node with another id answered. */
  | 'other-identity'
  /** The other node has another secret, or only one of the two nodes has one. */
  | 'other-secret'
  /** Something answered that is not a node of this cluster. */
  | 'refused'

export type DialResult =
  | { readonly ok: true; readonly peer: NodeId }
  | {
      readonly ok: false
      readonly failure: DialFailure
      readonly message: string
      /** A host accepted the connection, and the handshake timed out. */
      readonly isSlow?: true
      /** A host refused the connection. */
      readonly isRefused?: true
    }

/** A failure as the diagnostics show it. */
export const failureText = (failure: DialFailure, message: string): string => `${failure}: ${message}`

const UNREACHABLE_CODES = new Set([
  'ECONNREFUSED',
  'ETIMEDOUT',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'EHOSTDOWN',
  'EADDRNOTAVAIL',
  'ENOTFOUND',
  'EAI_AGAIN',
  // This host could not dial, which says nothing about the other one.
  'EMFILE',
  'ENFILE',
  'ENOBUFS',
  'ENOMEM',
  'EPERM',
  'EACCES',
  'ENETDOWN',
])
const UNREACHABLE_NAMES = new Set(['TimeoutError', 'AbortError', 'NotStartedError'])

interface ErrorLike {
  readonly name?: unknown
  readonly code?: unknown
  readonly message?: unknown
  readonly errors?: unknown
  readonly cause?: unknown
}

/** The innermost errors. libp2p nests one error per address. */
function innermostErrors(error: unknown, depth = 0): readonly ErrorLike[] {
  if (typeof error !== 'object' || error === null) return []
  const { errors, cause } = error as ErrorLike
  const nested: readonly unknown[] = Array.isArray(errors) ? errors : []
  const inner = [...nested, cause].filter((each) => typeof each === 'object' && each !== null)
  return inner.length === 0 || depth > 5 ? [error] : inner.flatMap((each) => innermostErrors(each, depth + 1))
}

function failureOf({ name, code, message }: ErrorLike): DialFailure {
  const text = String(message)
  if (/dial self/i.test(text)) return 'self'
  // Noise reports a wrong id as an encryption error, which keeps the message but not the error name.
  if (name === 'UnexpectedPeerError' || /expected remote (?:identity|peer)/i.test(text))
    return 'other-identity'
  if (isSecretFailure(text)) return 'other-secret'
  return UNREACHABLE_CODES.has(String(code)) || UNREACHABLE_NAMES.has(String(name))
    ? 'unreachable'
    : 'refused'
}

/**
 * Classifies the error of a failed dial.
 * When the addresses failed for different reasons, the most specific reason wins.
 */
export function dialFailure(error: unknown): DialFailure {
  const failures = innermostErrors(error).map(failureOf)
  for (const failure of ['self', 'other-identity', 'other-secret', 'refused'] as const)
    if (failures.includes(failure)) return failure
  return 'unreachable'
}

/** The node that answered in the place of the dialled one. libp2p names it only in the text of its error. */
export function otherNodeIn(error: unknown, dialled: NodeId | undefined): NodeId | undefined {
  if (dialled === undefined || dialFailure(error) !== 'other-identity') return undefined
  return dialMessage(error)
    .match(/\b12D3KooW\w+/g)
    ?.find((id) => id !== dialled)
}

export const wasRefused = (error: unknown): boolean =>
  innermostErrors(error).some(({ code }) => code === 'ECONNREFUSED')

/** The messages of the innermost errors, without repeats, for logs and reports. */
export function dialMessage(error: unknown): string {
  const messages = innermostErrors(error).map(({ message }) =>
    String(message).replace(/^unexpected EOF\b.*/i, 'it closed the connection'),
  )
  return [...new Set(messages)].join('; ')
}

/**
 * The message of a dial that got no answer, with its likely cause. The system accepts connections for a process that hangs. A dial
 * does not always see that: libp2p may join it to an earlier dial, and the backlog of the port may be full.
 *
 * @param wasAccepted - this dial has seen that a host accepted its connection
 */
export function unreachableMessage(error: unknown, wasAccepted: boolean): string {
  const message = dialMessage(error)
  if (wasAccepted) return `${message}; its port accepts connections, so its process may hang or be paused`
  const hasTimedOut = innermostErrors(error).some(({ name }) => name === 'TimeoutError')
  return hasTimedOut
    ? `${message}; its process may hang or be paused, or its host may be out of reach`
    : message
}
