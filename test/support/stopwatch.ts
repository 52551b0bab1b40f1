import { readFileSync } from 'node:fs'
// Not the globals: a time-out can outlive its test, and the next test of this worker may fake them.
import { performance } from 'node:perf_hooks'
import { setTimeout } from 'node:timers'

/**
 * The share of the waiting time that does not count. It is below 1, because waiting processes still make some progress.
 */
const LOST = 0.8

/** CI names the file of a control group here, so that the waits of its background work do not extend the deadlines. */
const PRESSURE = process.env['ROLLCALL_TEST_PRESSURE'] ?? '/proc/pressure/cpu'

/**
 * Starts a stopwatch for busy machines. The returned function gives the ms since the start, without most of the time in
 * which some process waited for a CPU. So a deadline is strict on an idle machine, and fair on a busy one.
 */
export function startStopwatch(): () => number {
  const [startedAt, waited] = [performance.now(), waitedMs()]
  return () => performance.now() - startedAt - LOST * (waitedMs() - waited)
}

/** Like `startStopwatch`, but counts the CPU time of this process. A busy machine can pause a process for seconds. */
export function startCpuStopwatch(): () => number {
  const before = process.cpuUsage()
  return () => {
    const { user, system } = process.cpuUsage(before)
    return (user + system) / 1_000
  }
}

/** Like `AbortSignal.timeout`, but measures the time with `startStopwatch`. */
export function timeoutSignal(ms: number): AbortSignal {
  const controller = new AbortController()
  const elapsedMs = startStopwatch()
  const check = (): void => {
    const leftMs = ms - elapsedMs()
    if (leftMs > 0) setTimeout(check, leftMs).unref()
    else controller.abort(new DOMException(`not within ${ms} ms`, 'TimeoutError'))
  }
  setTimeout(check, ms).unref()
  return controller.signal
}

/**
 * Returns for how many ms since boot some process of this machine waited for a CPU. Returns 0 if the system does not
 * report it.
 */
function waitedMs(): number {
  try {
    const [, micros] = /^some .*total=(\d+)/m.exec(readFileSync(PRESSURE, 'utf8')) ?? []
    return Number(micros ?? 0) / 1_000
  } catch {
    return 0
  }
}
