import { hidePasswords } from '../../../base/passwords.ts'
import type { ViewedHolds } from '../../../tracker/views/types.ts'
import type { Holds } from '../../holds/holds.ts'
import { countOf, nameOf, short, timeOf } from '../../observers/words.ts'
import type { Check } from './look.ts'

/** A holder may save for so long. It is below the default `graceMs`, after which a stop ends the hold. */
const OVERDUE_MS = 5_000
/** Of each service. */
const MAX_KEYS = 3
const MAX_REASON_LENGTH = 300

/** The part of a view that tells of overdue holds. Cost: proportional to the holds of this process. */
export function overdueHolds(services: Holds['services'], now: number): ViewedHolds[] {
  const rows = [...services].flatMap(({ name, holds }) => {
    const overdue = holds
      .flatMap(({ key, notice }) => (notice && now - notice.at > OVERDUE_MS ? { key, notice } : []))
      .sort((a, b) => a.notice.at - b.notice.at)
    const oldest = overdue.slice(0, MAX_KEYS).map(({ key, notice }) => ({
      key: short(key),
      reason: notice.reason.message,
      forMs: Math.round(now - notice.at),
    }))
    return overdue.length === 0 ? [] : { service: name, count: overdue.length, oldest }
  })
  return rows.sort((a, b) => (b.oldest[0]?.forMs ?? 0) - (a.oldest[0]?.forMs ?? 0))
}

/** The time shows that it has lasted. So one look is enough. */
const holdOverdue: Check = (_earlier, later) =>
  later.views.flatMap((view) =>
    (view.overdueHolds ?? []).map(({ service, count, oldest }) => ({
      code: 'hold-overdue',
      severity: 'warning',
      summary: `${nameOf(view)} was told to release ${countOf(count, 'key')} of ${short(service)}, and has not`,
      evidence: oldest.map(
        ({ key, reason, forMs }) =>
          `${short(key)} was told ${timeOf(forMs)} ago: ${hidePasswords(reason).slice(0, MAX_REASON_LENGTH)}`,
      ),
      cause: 'The program ignores the signal of the hold, or its last work hangs. The next holder waits.',
      advice: 'Release each hold when its signal aborts. To free the keys at once, end the process.',
      nodes: [view.id],
      service,
    })),
  )

const keysUneven: Check = (_earlier, later) =>
  (later.own?.unevenKeys ?? []).map(({ service, instances }) => ({
    code: 'keys-uneven',
    severity: 'info',
    summary: `the held keys of ${short(service)} have been spread unevenly for minutes`,
    evidence: instances.map(
      ({ node, held, share }) =>
        `${later.nameOf(node)} holds ${countOf(held, 'key')}, and the hash gives it ${share}`,
    ),
    cause: 'A held key stays with its holder, so an instance that starts later gets only new keys.',
    advice: 'Give the holds the option movable, so that their keys follow the hash.',
    nodes: [...new Set(instances.map(({ node }) => node))],
    service,
  }))

export const HOLD_CHECKS: readonly Check[] = [holdOverdue, keysUneven]
