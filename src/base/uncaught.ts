/**
 * Throws the error of a listener as an uncaught exception, as `node:events` does. It is thrown in a microtask, so the
 * caller goes on.
 */
export function throwUncaught(error: unknown): void {
  globalThis.queueMicrotask(() => {
    throw error
  })
}
