type Listener = (reason: unknown) => void

/** One listener serves all calls with a signal, because Node warns of more than ten. */
const listening = new WeakMap<AbortSignal, Set<Listener>>()

function abortAll(this: AbortSignal): void {
  for (const listener of listening.get(this) ?? []) listener(this.reason)
}

/** Calls back when a signal aborts that has not done so yet. Returns a function that ends this. */
export function onAbort(signal: AbortSignal, listener: Listener): () => void {
  const calls = listening.getOrInsertComputed(signal, () => new Set()).add(listener)
  signal.addEventListener('abort', abortAll)
  return () => {
    if (calls.delete(listener) && calls.size === 0) signal.removeEventListener('abort', abortAll)
  }
}
