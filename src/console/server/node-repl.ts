import type * as Repl from 'node:repl'

/** Loads `node:repl` at its first use, because that is slow. A bundler would move an `import` to the start of the program. */
export const nodeRepl = (): typeof Repl => process.getBuiltinModule('node:repl')

/**
 * Like `repl.start`, but keeps `--report-uncaught-exception` and `--abort-on-uncaught-exception` on. The first `repl` of a process
 * calls `addUncaughtExceptionCaptureCallback`, which turns both off and cannot be undone. So that call goes to `captureOnDemand`.
 */
export function startRepl(options: Repl.ReplOptions): Repl.REPLServer {
  const name = 'addUncaughtExceptionCaptureCallback'
  const original: unknown = Reflect.get(process, name)
  Reflect.set(process, name, captureOnDemand)
  try {
    return nodeRepl().start(options)
  } finally {
    Reflect.set(process, name, original)
  }
}

/** Node looks for a capture callback right after this event. Removing the callback restores the two flags. */
function captureOnDemand(handle: (error: unknown) => boolean | undefined): void {
  process.on('uncaughtExceptionMonitor', (error) => {
    if (process.hasUncaughtExceptionCaptureCallback() || handle(error) !== true) return
    process.setUncaughtExceptionCaptureCallback(() => process.setUncaughtExceptionCaptureCallback(null))
  })
}
