/**
 * Runs work that uses `node:vm`. Under `--abort-on-uncaught-exception`, an error that leaves a script aborts the process even
 * if the caller catches it, unless a capture callback is set.
 */
export function withoutAbort<Result>(work: () => Result): Result {
  if (process.hasUncaughtExceptionCaptureCallback()) return work()
  setCapture(() => undefined)
  try {
    return work()
  } finally {
    setCapture(null)
  }
}

/** Node also switches the report, which the work may read or change. */
function setCapture(callback: (() => void) | null): void {
  const { reportOnUncaughtException } = process.report
  process.setUncaughtExceptionCaptureCallback(callback)
  process.report.reportOnUncaughtException = reportOnUncaughtException
}
