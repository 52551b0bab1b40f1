import { errorMonitor } from 'node:events'
import { TokenBucket } from '../../base/token-bucket.ts'
import { internalsOf } from '../internals.ts'
import type { Tracker } from '../tracker.ts'
import type { NodeInfo } from '../types.ts'
import { isLogged, LOGGERS, writeLine, type Logger } from './logger.ts'
import { warnOfProblems } from './node-warnings.ts'
import { RepeatedWarnings } from './repeated-warnings.ts'
import { describeStart } from './start-line.ts'

/** Limits the lines about nodes that come and go, so that a broken node cannot fill the disk. A burst may use the lines of `burstSeconds`. */
const NODE_LINES = { perSecond: 10, burstSeconds: 1_000 }

/** Writes the log of a tracker without a registry, until it closes. */
export function logTracker(tracker: Tracker, logger: Logger): void {
  LOGGERS.set(tracker, logger)
  if (!isLogged(logger, 'warn')) return
  const local = { ...internalsOf(tracker), tracker }
  const start = describeStart(local)
  if (start !== undefined) writeLine(logger, 'info', start)
  const { clock } = local
  const warnings = new RepeatedWarnings(clock, (line, details) => writeLine(logger, 'warn', line, details))
  const stop = warnOfProblems(local, (warning) => warnings.warn(warning))
  const lines = new TokenBucket(NODE_LINES.perSecond, NODE_LINES.burstSeconds)
  const tell = ({ id, name }: NodeInfo, what: string): void => {
    if (lines.take(1, clock.now()))
      writeLine(logger, 'info', `node ${name === '' ? id : `${name} (${id})`} ${what}`)
  }
  tracker.on('node_up', ({ node }) => tell(node, 'is up'))
  tracker.on('node_down', ({ node, reason }) => tell(node, `is down: ${reason}`))
  // An `error` event without a listener is thrown. `errorMonitor` lets the log see the error without counting as a
  // listener, so a program that does not listen still gets the exception.
  tracker.on(errorMonitor, ({ message }) => writeLine(logger, 'error', message))
  tracker.once('close', () => {
    stop()
    warnings.stop()
  })
}
