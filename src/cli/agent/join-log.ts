import type { Registry } from '../../registry/registry.ts'
import type { Logger } from '../../registry/api/types.ts'
import { backgroundClock } from '../../base/time/system.ts'

/** Time between two looks at the registry. The join is complete when nothing has changed in between. */
const CHECK_MS = 1_000
/** In a busy cluster something changes all the time. Then the line is logged after this many checks. */
const MAX_CHECKS = 10
/** A seed that is alive usually answers within a second. */
const CHECKS_UNTIL_WARNING = 5
/** Enough to see the reason, and still one line. */
const MAX_FAILURES = 3

/**
 * Logs one line when this node has joined others, with the number of nodes and instances that it sees. If it is still
 * alone after some seconds, logs once why.
 */
export function logJoin(
  registry: Registry,
  log: Pick<Logger, 'info' | 'warn'>,
  clock: typeof backgroundClock = backgroundClock,
): void {
  let checksAlone = 0
  let checksJoined = 0
  let before = ''
  const check = (): void => {
    if (registry.closed) return
    const others = registry.nodes().filter(({ self, status }) => !self && status === 'up').length
    if (others === 0) {
      checksAlone += 1
      if (checksAlone === CHECKS_UNTIL_WARNING) logAlone(registry, log)
    } else {
      checksJoined += 1
      const seen = `${count(others, 'other node')} and ${count(registry.services().length, 'instance')}`
      if (seen === before || checksJoined === MAX_CHECKS) {
        log.info(`has joined: sees ${seen}`)
        return
      }
      before = seen
    }
    clock.setTimer(check, CHECK_MS)
  }
  clock.setTimer(check, CHECK_MS)
}

function logAlone(registry: Registry, log: Pick<Logger, 'info' | 'warn'>): void {
  const { dials } = registry.diagnostics()
  if (dials.length === 0) {
    log.info('no other node yet: waiting for other nodes to join this one')
    return
  }
  const failures = dials
    .slice(0, MAX_FAILURES)
    .map(({ where, lastFailure }) => `${where}: ${lastFailure ?? 'no answer yet'}`)
  const more = dials.length > MAX_FAILURES ? `; and ${dials.length - MAX_FAILURES} more` : ''
  log.warn(`no other node yet: ${failures.join('; ')}${more}`)
}

const count = (number: number, what: string): string => `${number} ${what}${number === 1 ? '' : 's'}`
