import { createHash } from 'node:crypto'
import type { NodeId } from '../../../core/frame.ts'
import type { AccessFingerprints } from '../../../tracker/ports.ts'
import type { AccessRules } from './access.ts'

/** 16 bits. So short that a fingerprint never confirms a guess, and long enough to tell a few secrets apart. */
const SECRET_DIGITS = 4
const LIST_DIGITS = 12

const hash = (prefix: string, data: string | Uint8Array, digits: number): string =>
  createHash('sha256').update(`rollcall ${prefix}\n`).update(data).digest('hex').slice(0, digits)

/** Fingerprints of the rules. The node itself counts as allowed, because its list may leave it out. */
export const fingerprintsOf = (
  { secrets, fallbackSecrets = [], allow }: AccessRules,
  self: NodeId,
): AccessFingerprints => ({
  secrets: [...secrets, ...fallbackSecrets].map((secret) => hash('secret', secret, SECRET_DIGITS)),
  allow: allow && hash('allow', [...new Set([self, ...allow])].sort().join('\n'), LIST_DIGITS),
})
