import { describeFailure } from '../registry/health/describe-failure.ts'
import type { ProbeRun } from '../registry/health/types.ts'
import type { Instance } from '../registry/api/types.ts'
import type { RegistrationHandle } from '../registry/registration/handle.ts'
import type { Registry } from '../registry/registry.ts'
import { isLogged, LOGGERS, warn } from '../tracker/log/logger.ts'

const REPORT_AFTER_MS = 5_000

/** Says once in the log what `serve` still waits for. Returns a function that cancels this. */
export function reportLongWait(registry: Registry, registration: RegistrationHandle): () => void {
  const { tracker } = registry
  if (!isLogged(LOGGERS.get(tracker), 'warn')) return () => undefined
  let lastRun: ProbeRun | undefined
  const onRun = ({ instance, run }: { readonly instance: Instance; readonly run: ProbeRun }): void => {
    if (instance.id === registration.instance.id && ['startup', 'readiness'].includes(run.probe))
      lastRun = run
  }
  const report = (): void => {
    const { name, version, state, reason } = registration.instance
    const { whyNotJoined, unreadyReason } = registry.internals
    const ofState =
      lastRun === undefined || lastRun.result === 'passed'
        ? `it is ${state}${reason === undefined ? '' : ` (${reason})`}`
        : `its ${lastRun.probe} probe does not pass (${describeFailure(lastRun)})`
    const ofNode =
      whyNotJoined === undefined ? 'its node is isolated' : `its node has not joined (${whyNotJoined})`
    // The wait of `observeMs` is meant, and has lines of its own.
    const causes = [
      ...(registration.ready || reason === 'joining' ? [] : [ofState]),
      ...(unreadyReason === undefined ? [] : [ofNode]),
    ]
    if (causes.length > 0 && !registration.isDraining)
      warn(tracker, `serve still waits for ${name} ${version}: ${causes.join(', and ')}`)
  }
  registry.on('service_probed', onRun)
  const timer = registry.internals.clock.setTimer(report, REPORT_AFTER_MS)
  return () => {
    timer.cancel()
    registry.off('service_probed', onRun)
  }
}
