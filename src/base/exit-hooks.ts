/** What `process.exit` throws in a hook, while the process exits already. */
export const IGNORED_EXIT = new Error('the process exits already')

/** They share one listener of `exit`. */
const hooks = new Set<() => void>()

/** Calls the hook if the process exits. Returns a function that calls it now instead. It is called only once. */
export function atExit(hook: () => void): () => void {
  const callOnce = (): void => {
    if (!hooks.delete(callOnce)) return
    if (hooks.size === 0) process.off('exit', callAll)
    hook()
  }
  if (hooks.size === 0) process.on('exit', callAll)
  hooks.add(callOnce)
  return callOnce
}

/** A clean-up often ends with `process.exit(0)`. Here that would turn a crash into a success, and Node would not print its error. */
function callAll(): void {
  const [exit, { exitCode }] = [Reflect.get(process, 'exit'), process]
  process.exit = () => {
    throw IGNORED_EXIT
  }
  for (const callOnce of hooks) callOnce()
  Object.assign(process, { exit, exitCode })
}
