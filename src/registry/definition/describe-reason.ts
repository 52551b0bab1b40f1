import type { HealthReason } from '../health/types.ts'
import type { Instance } from '../api/types.ts'

const OWN_REASONS: ReadonlyMap<string, string> = new Map<HealthReason | 'joining', string>([
  ['joining', 'its node does not have the entries of the cluster yet'],
  ['starting', 'its probes have not passed yet'],
  ['probe-failed', 'its probe fails, see the log of its node'],
  ['probe-timeout', 'its probe gets no answer in time'],
  ['recovering', 'its probe passes again'],
])

/** The end of a sentence about the state of an instance. Empty if its reason adds nothing. */
export function describeReason({ state, reason }: Pick<Instance, 'state' | 'reason'>): string {
  const text = reason === undefined ? state : (OWN_REASONS.get(reason) ?? reason)
  return text === state ? '' : `: ${text}`
}
