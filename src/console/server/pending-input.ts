import { setImmediate } from '../../base/timers.ts'

/** Calls back when the sockets were read once more. A Ctrl-C or the end of a connection may be waiting there. */
export const afterPendingInput = (callback: () => void): void =>
  void setImmediate(() => setImmediate(callback))
