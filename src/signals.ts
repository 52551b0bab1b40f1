import { isMainThread } from 'node:worker_threads'

/** Whether this thread gets signals. Node passes them only to the main thread. */
export const getsSignals = isMainThread

/**
 * Calls back at the first of some signals. A second signal ends the process, unless the program listens for it as well.
 * Returns a function that removes the listeners.
 */
export function onFirstSignal(
  signals: readonly NodeJS.Signals[],
  callback: (signal: NodeJS.Signals) => void,
): () => void {
  let isFirst = true
  const off = (): void => {
    for (const signal of signals) process.off(signal, listener)
  }
  const listener = (signal: NodeJS.Signals): void => {
    if (isFirst) {
      isFirst = false
      callback(signal)
      return
    }
    off()
    endProcess(signal)
  }
  // They stay after the first signal. Node drops a signal that came in the same turn if nobody listens any more.
  for (const signal of signals) process.on(signal, listener)
  return off
}

export interface FirstSignal {
  /** Resolves at the first signal. */
  readonly received: Promise<void>
  /** Removes the listeners. Idempotent. */
  stop(): void
}

/** Waits for the first of these signals. A second signal ends the process. */
export function firstSignal(signals: readonly NodeJS.Signals[]): FirstSignal {
  let stop = (): void => undefined
  const received = new Promise<void>((resolve) => (stop = onFirstSignal(signals, () => resolve())))
  return { received, stop }
}

/** Ends this process as the signal would have, unless the program listens for the signal: then the program decides. */
export function endProcess(signal: NodeJS.Signals): void {
  if (process.listenerCount(signal) === 0) process.kill(process.pid, signal)
}
