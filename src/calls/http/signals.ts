type Listener = (reason: unknown) => void

/** One listener serves all calls with a signal, because Node warns of more than ten. */
const listening = new WeakMap<AbortSignal, { readonly calls: Set<Listener>; readonly abort: () => void }>()

/** Calls back when a signal aborts that has not done so yet. Returns a function that ends this. */
export function onAbort(signal: AbortSignal, listener: Listener): () => void {
  const { calls = new Set<Listener>(), abort = (): void => calls.forEach((each) => each(signal.reason)) } =
    listening.get(signal) ?? {}
  listening.set(signal, { calls, abort })
  calls.add(listener)
  signal.addEventListener('abort', abort)
  return () => {
    if (calls.delete(listener) && calls.size === 0) signal.removeEventListener('abort', abort)
  }
}
