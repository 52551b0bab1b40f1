import { callAsOwner } from '../../base/owned-callbacks.ts'
import { getsSignals, isHandled, onFirstSignal } from '../../base/signals.ts'
import type { Timer } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { setImmediate } from '../../base/timers.ts'
import { internalsOf } from '../../tracker/internals.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import { argumentError, checkOptions } from '../api/check.ts'
import { endpointOf } from '../definition/address.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import type { Dependents } from './dependents.ts'
import { checkDrain, DRAIN_DEFAULTS, DRAIN_FIELDS, type DrainOptions } from './drain.ts'
import { DrainWatch } from './drain-watch.ts'
import type { Registrations } from './registrations.ts'

export interface ShutdownOptions extends DrainOptions {
  /** Starts at the first of these signals. A worker thread never gets one, and warns. Default: starts at once. */
  readonly signals?: readonly NodeJS.Signals[] | undefined
  /**
   * The program's own clean-up, such as closing a database. It is called once, when the registry has closed and the open
   * requests have ended. It is awaited without a time limit before a signal ends the process. Its error is logged.
   */
  readonly after?: (() => unknown) | undefined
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

/** The shutdown that `startRegistry` has set up for the signals. Its settings also hold for one that the program starts. */
export interface StandingShutdown extends Pick<DrainOptions, 'graceMs' | 'settleMs'> {
  /** Resolves after its `after`. */
  readonly finished: Promise<void>
}

/** The registry that a shutdown closes. */
interface Closable {
  readonly tracker: Tracker
  close(): Promise<void>
}

/**
 * Drains all registrations, then closes the registry; with `signals`, at the first of them. See `registry.shutdown`.
 *
 * @param onBegin - gets a promise that resolves when the shutdown has finished, unless a signal then ends the process
 */
export function shutDown(
  registry: Closable,
  {
    registrations,
    dependents,
    log,
  }: { readonly registrations: Registrations; readonly dependents: Dependents; readonly log: RegistryLog },
  options: ShutdownOptions,
  standing: StandingShutdown | undefined,
  onBegin: (finished: Promise<void>) => void,
): Promise<void> {
  const { signals, after, ...given } = checkShutdown(options)
  const drain = standing === undefined ? given : withTimesOf(standing, given)
  const { graceMs = DRAIN_DEFAULTS.graceMs, settleMs = DRAIN_DEFAULTS.settleMs } = drain
  const cleanUp = async (): Promise<void> => {
    await dependents.close()
    if (after === undefined) return
    // Other code may have closed the registry, which leaves the servers as they are.
    await registrations.untilAnswered(graceMs)
    try {
      await callAsOwner(after, undefined)
    } catch (error) {
      log.cleanUpFailed(error)
    }
  }
  const drainAndClose = async (watch?: DrainWatch): Promise<void> => {
    dependents.stopRegistering()
    await registrations.drainAll(drain)
    watch?.stop()
    await dependents.drain(graceMs)
    await registry.close()
    await cleanUp()
    if (standing !== undefined && signals === undefined)
      await untilCleanedUp(registry, standing, graceMs, log)
  }
  // A closed registry has nothing to drain. So a signal ends the process by itself.
  if (signals === undefined || registry.tracker.closed) {
    const finished = drainAndClose()
    onBegin(finished)
    return finished
  }
  if (!getsSignals) {
    warnOfWorker(signals)
    return new Promise((resolve) => registry.tracker.once('close', () => resolve(cleanUp())))
  }
  return new Promise((resolve) => {
    let hasBegun = false
    const watch = new DrainWatch()
    const { stop, finish } = onFirstSignal(signals, (signal) => {
      hasBegun = true
      const ports = new Set(registrations.list().map(({ instance }) => endpointOf(instance.address)?.port))
      if (ports.size > 0 && isHandled(signal)) watch.begin(signal, ports, Math.min(settleMs, graceMs))
      const finished = drainAndClose(watch).then(async () => {
        resolve()
        // The code that awaits the shutdown runs first, up to its next real wait.
        await new Promise<void>((next) => setImmediate(next))
        if (standing !== undefined) await standing.finished
        finish()
      })
      onBegin(finished)
    })
    registry.tracker.once('close', () => {
      if (hasBegun) return
      // Closed in another way: there is nothing left to drain.
      stop()
      watch.stop()
      resolve(cleanUp())
    })
  })
}

/** Fills in the times of `standing`, but no `settleMs` that would use up all of a given `graceMs`. */
function withTimesOf({ graceMs, settleMs }: StandingShutdown, given: DrainOptions): DrainOptions {
  const fits = (settleMs ?? 0) < (given.graceMs ?? Infinity)
  return {
    ...given,
    graceMs: given.graceMs ?? graceMs,
    settleMs: given.settleMs ?? (fits ? settleMs : undefined),
  }
}

/** The wait has a limit, because that `after` may close an app, whose hook in turn awaits this shutdown. */
async function untilCleanedUp(
  { tracker }: Closable,
  { finished, graceMs = 0 }: StandingShutdown,
  ownGraceMs: number,
  log: RegistryLog,
): Promise<void> {
  const limitMs = Math.max(graceMs, ownGraceMs, DRAIN_DEFAULTS.graceMs)
  let timer: Timer | undefined
  const late = new Promise<'late'>((resolve) => {
    timer = setDeadline(internalsOf(tracker).clock, () => resolve('late'), limitMs)
  })
  if ((await Promise.race([finished, late])) === 'late') log.cleanUpIsLate(limitMs)
  timer?.cancel()
}

function warnOfWorker(signals: readonly NodeJS.Signals[]): void {
  process.emitWarning(
    `The option signals (${signals.join(', ')}) has no effect in a worker thread: Node passes signals only to the main thread.`,
    {
      type: 'RollcallWarning',
      code: 'ROLLCALL_INVALID_ARGUMENT',
      detail:
        'A development server needs no drain. Elsewhere, call shutdown() without signals before the worker ends.',
    },
  )
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
function checkShutdown(options: ShutdownOptions): ShutdownOptions {
  checkOptions(options, [...DRAIN_FIELDS, 'signals', 'after'])
  const { signals, after, ...drain } = options
  if (after !== undefined && typeof after !== 'function')
    throw argumentError('The option after', after, 'must be a function')
  checkDrain(drain)
  const isList =
    Array.isArray(signals) &&
    signals.length > 0 &&
    signals.every((each) => (SIGNALS as readonly unknown[]).includes(each))
  if (signals !== undefined && !isList) {
    throw argumentError('The option signals', signals, `must be an array with some of ${SIGNALS.join(', ')}`)
  }
  return options
}
