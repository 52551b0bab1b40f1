import { getsSignals, onFirstSignal } from '../../base/signals.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import { argumentError, checkOptions } from '../api/check.ts'
import type { Dependents } from './dependents.ts'
import { checkDrain, DRAIN_DEFAULTS, DRAIN_FIELDS, type DrainOptions } from './drain.ts'
import type { Registrations } from './registrations.ts'

export interface ShutdownOptions extends DrainOptions {
  /** Starts at the first of these signals. Only the main thread can wait for them. Default: starts at once. */
  readonly signals?: readonly NodeJS.Signals[] | undefined
}

/** Signals that can ask a process to end. Node accepts a listener for any name, so a misspelt one would never fire. */
const SIGNALS = [
  'SIGTERM',
  'SIGINT',
  'SIGHUP',
  'SIGQUIT',
  'SIGBREAK',
  'SIGABRT',
  'SIGALRM',
  'SIGPWR',
  'SIGUSR1',
  'SIGUSR2',
  'SIGXCPU',
] as const satisfies readonly NodeJS.Signals[]

/** The registry that a shutdown closes. */
interface Closable {
  readonly tracker: Tracker
  close(): Promise<void>
}

/** Drains all registrations, then closes the registry; with `signals`, at the first of them. See `registry.shutdown`. */
export function shutDown(
  registry: Closable,
  { registrations, dependents }: { readonly registrations: Registrations; readonly dependents: Dependents },
  options: ShutdownOptions,
): Promise<void> {
  const { signals, ...drain } = checkShutdown(options)
  const drainAndClose = async (): Promise<void> => {
    await registrations.drainAll(drain)
    await dependents.drain(drain.graceMs ?? DRAIN_DEFAULTS.graceMs)
    await registry.close()
    await dependents.close()
  }
  // A closed registry has nothing to drain. So a signal ends the process by itself.
  if (signals === undefined || registry.tracker.closed) return drainAndClose()
  return new Promise((resolve) => {
    let hasBegun = false
    const { stop, finish } = onFirstSignal(signals, () => {
      hasBegun = true
      void drainAndClose().then(() => {
        resolve()
        finish()
      })
    })
    registry.tracker.once('close', () => {
      if (hasBegun) return
      // Closed in another way: there is nothing left to drain.
      stop()
      resolve(dependents.close())
    })
  })
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
function checkShutdown(options: ShutdownOptions): ShutdownOptions {
  checkOptions(options, [...DRAIN_FIELDS, 'signals'])
  const { signals, ...drain } = options
  checkDrain(drain)
  const isList =
    Array.isArray(signals) &&
    signals.length > 0 &&
    signals.every((each) => (SIGNALS as readonly unknown[]).includes(each))
  if (signals !== undefined && !isList) {
    throw argumentError('The option signals', signals, `must be an array with some of ${SIGNALS.join(', ')}`)
  }
  if (signals !== undefined && !getsSignals) {
    const rule = 'must not be given in a worker thread: Node passes signals only to the main thread'
    throw argumentError('The option signals', signals, rule)
  }
  return options
}
