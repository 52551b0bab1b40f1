import { readAll, rule, FUNCTION, type OptionTable } from '../../base/option-table.ts'
import { DRAIN_OPTIONS, type DrainOptions } from '../registration/drain-options.ts'

export interface ShutdownOptions extends DrainOptions {
  /**
   * Starts at the first of these signals. A worker thread never gets one, and warns. The process may have other work to finish,
   * so after a signal, calls keep working for `graceMs`, or for 25 s without that option. Default: starts at once.
   */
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

export function warnOfWorker(signals: readonly NodeJS.Signals[]): void {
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

const areSignals = (signals: unknown): boolean =>
  Array.isArray(signals) &&
  signals.length > 0 &&
  signals.every((each) => (SIGNALS as readonly unknown[]).includes(each))

const OPTIONS = {
  ...DRAIN_OPTIONS,
  signals: [rule(`must be an array with some of ${SIGNALS.join(', ')}`, areSignals)],
  after: [FUNCTION],
} as const satisfies OptionTable<ShutdownOptions>

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function checkShutdown(options: ShutdownOptions): ShutdownOptions {
  readAll(OPTIONS, options)
  return options
}
