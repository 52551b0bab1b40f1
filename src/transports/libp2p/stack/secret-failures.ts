/** Ends the message of every failure that a secret causes. */
const ADVICE = 'set the option secret to the same value on both nodes'

/** What the first bytes of a connection say about the secret of the peer. */
export const SECRET_FAILURES = {
  other: `the peer has another secret: ${ADVICE}`,
  probablyOther: `the peer hung up at the first encrypted bytes, so it probably has another secret: ${ADVICE}`,
  missingThere: `the peer has no secret, but this node has one: ${ADVICE}`,
  probablyMissingHere: `the peer probably has a secret, but this node has none: ${ADVICE}`,
} as const

/** Whether the message of a failed dial names the secret as the cause. libp2p keeps the message, but not the error. */
export const isSecretFailure = (message: string): boolean => message.includes(ADVICE)
