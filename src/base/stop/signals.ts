import { constants } from 'node:os'
import { inspect } from 'node:util'
import { isMainThread } from 'node:worker_threads'
import { setDeadline } from '../time/deadline.ts'
import { backgroundClock } from '../time/system.ts'
import { nextTurn } from '../timers.ts'
import { keyOfAllVersions, sharedByCopies } from '../copies.ts'

/** Whether this thread gets signals. Node passes them only to the main thread. */
export const getsSignals = isMainThread

/** pm2 sets this variable. */
export const isUnderPm2 = (): boolean => process.env['pm_id'] !== undefined

/** One stop often arrives twice: systemd and a terminal signal a whole group, whose parent passes the signal on. In ms. */
const SAME_STOP_MS = 1_000
/** Time for a process that no signal can end to end by itself, with its own exit code, ms. */
const OWN_EXIT_MS = 1_000

interface Waiter {
  readonly signals: readonly NodeJS.Signals[]
  /** Whether a signal has come. */
  readonly isStopping: () => boolean
  readonly stop: () => void
}

/** All that listen in this process, for example two registries. */
const waiters = (): Set<Waiter> => sharedByCopies(keyOfAllVersions('signal-waiters'), () => new Set<Waiter>())

export interface SignalListener {
  /** Removes the listeners. Idempotent. */
  readonly stop: () => void
  /** Like `stop`, after the work for a signal. The last one to finish ends the process, unless the program handles the signal. */
  readonly finish: () => void
}

/**
 * Calls back at the first of some signals. A repeat within a second is ignored. A later one ends the process, unless the
 * program handles it, or it is the signal of a supervisor: that has SIGKILL, and a framework may raise the signal again.
 */
export function onFirstSignal(
  wanted: readonly NodeJS.Signals[],
  callback: (signal: NodeJS.Signals) => void,
): SignalListener {
  const signals = [...new Set(wanted)]
  let first: NodeJS.Signals | undefined
  let isSameStop = true
  /** A handler that was added with `once` is gone while it works. */
  let wasHandledOnce = false
  const stop = (): void => {
    waiters().delete(waiter)
    for (const signal of signals) process.off(signal, listener)
  }
  const listener = (signal: NodeJS.Signals = signals[0] ?? 'SIGTERM'): void => {
    if (!waiters().has(waiter)) return
    if (signal === (first ?? signal))
      wasHandledOnce = process.rawListeners(signal).some((each) => 'listener' in each)
    if (first === undefined) {
      first = signal
      setDeadline(backgroundClock, () => (isSameStop = false), SAME_STOP_MS)
      callback(signal)
    } else if (!isSameStop && signal !== 'SIGTERM' && !isUnderPm2() && !isHandled(signal))
      endProcess(signal, false)
  }
  const finish = (): void => {
    if (!waiters().has(waiter)) return
    stop()
    if (first === undefined || wasHandledOnce || isHandled(first)) return
    if (![...waiters()].some((other) => other.isStopping())) endProcess(first, true)
  }
  const waiter: Waiter = { signals, isStopping: () => first !== undefined, stop }
  waiters().add(waiter)
  // In front, to see the handlers that remove themselves.
  for (const signal of signals) process.prependListener(signal, listener)
  return { stop, finish }
}

export interface FirstSignal extends Disposable {
  /** Resolves at the first signal. */
  readonly received: Promise<undefined>
}

/** `onFirstSignal` as a promise. It listens until it is disposed. */
export function firstSignal(signals: readonly NodeJS.Signals[]): FirstSignal {
  let stop = (): void => undefined
  const received = new Promise<undefined>(
    (resolve) => ({ stop } = onFirstSignal(signals, () => resolve(undefined))),
  )
  return { received, [Symbol.dispose]: stop }
}

/** Whether the program listens for a signal. Then it decides when the process ends. */
export function isHandled(signal: NodeJS.Signals): boolean {
  const own = [...waiters()].filter(({ signals }) => signals.includes(signal)).length
  return process.listenerCount(signal) > own + signalExitListeners(signal)
}

/**
 * The package `signal-exit` also ends the process only if nobody else listens. Its versions 4 and 3 publish the number of
 * their listeners in these places, so that they do not wait for each other.
 */
function signalExitListeners(signal: NodeJS.Signals): number {
  if (signal === 'SIGUSR1' || signal === 'SIGBREAK') return 0
  const emitters = [
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
    Reflect.get(process, '__signal_exit_emitter__'),
  ] as ({ readonly count?: number } | undefined)[]
  return emitters.reduce((sum, emitter) => sum + (emitter?.count ?? 0), 0)
}

/** Runs the listeners of `exit`, and ends this process as the signal would have. Otherwise with the code that a shell would report. */
function endProcess(signal: NodeJS.Signals, isClean: boolean): void {
  for (const waiter of waiters()) waiter.stop()
  const code = 128 + constants.signals[signal]
  // Linux drops a signal for the first process of a container, unless it has a handler.
  if (process.pid === 1) {
    if (isClean) backgroundClock.setTimer(() => process.exit(code), OWN_EXIT_MS)
    else process.exit(code)
  } else if (process.listenerCount(signal) > 0) {
    // Only `signal-exit` is left. It stops listening, runs its hooks, and raises the signal, unless a hook takes over.
    const again = (): void => endProcess(signal, isClean)
    process.once('removeListener', () => process.once(signal, again))
    process.emit(signal, signal)
    // Node reads a signal between any two turns, which also keep the process alive.
    void nextTurn()
      .then(nextTurn)
      .then(() => process.off(signal, again))
  } else exitBy(signal, code, isClean)
}

function exitBy(signal: NodeJS.Signals, code: number, isClean: boolean): void {
  const raise = (): void => {
    // On Deno, the process may exit before the signal has acted.
    process.exitCode = code
    try {
      process.kill(process.pid, signal)
    } catch {
      // Windows cannot raise SIGHUP and SIGBREAK.
    }
  }
  process.once('exit', raise)
  try {
    // This code counts if an earlier listener exits by itself.
    process.exit(isClean ? process.exitCode : code)
  } catch (error) {
    // An earlier listener has thrown it.
    process.stderr.write(`${inspect(error)}\n`)
  }
  process.off('exit', raise)
  raise()
}
