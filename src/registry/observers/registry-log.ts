import { describeLost, NO_AWAIT, type Lost } from '../../base/stop/participant.ts'
import { isError } from '../../base/realms.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import type { RollcallError, RollcallErrorCode } from '../../base/errors.ts'
import { isLogged, writeLine, type LogLevel, type ProblemDetails } from '../../tracker/log/logger.ts'
import { warnOfProblems, withAdvice } from '../../tracker/log/node-warnings.ts'
import { RepeatedWarnings, type Warning } from '../../tracker/log/repeated-warnings.ts'
import { describeStart } from '../../tracker/log/start-line.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { RegistryNode } from '../api/node.ts'
import { describeFailure } from '../health/describe-failure.ts'
import type { ProbeRun } from '../health/types.ts'
import type { FailingVersion } from './blame/version-comparison.ts'
import { describeReason } from '../definition/describe-reason.ts'
import { incarnationOf } from '../definition/instance.ts'
import { withPosition, type LogPosition } from './log-position.ts'
import type { Instance, Logger } from '../api/types.ts'
import type { RejectedLever, RejectedService, ServiceDownReason } from '../api/events.ts'
import { describeLever } from '../api/describe-lever.ts'
import type { Lever, LeverAuthor, LeverEndReason } from '../api/levers.ts'
import { warnOfLostAddresses } from './lost-addresses.ts'
import { warnOfLocalAddresses } from './setup-warnings.ts'

/**
 * Lines per second about services that come and go, and how long a burst may be. 10,000 services may come at once. A
 * broken node could otherwise fill the disks of all others.
 */
const SERVICE_LINES = { perSecond: 10, burstSeconds: 1_000 }

/**
 * Writes all log lines of a registry. Warnings say what to do, and are not repeated too often.
 */
export class RegistryLog {
  readonly logger: Logger | undefined
  readonly #clock: Clock
  readonly #warnings: RepeatedWarnings
  readonly #serviceLines = new TokenBucket(SERVICE_LINES.perSecond, SERVICE_LINES.burstSeconds)
  #position: LogPosition = { revision: 0, incarnation: 0 }
  #unfollow: () => void = () => undefined

  constructor(logger: Logger | undefined, clock: Clock) {
    this.logger = logger
    this.#clock = clock
    this.#warnings = new RepeatedWarnings(clock, (line, details) => this.#write('warn', line, { details }))
  }

  /** Whether it has no lines about services that come and go. */
  get silent(): boolean {
    return !isLogged(this.logger, 'info')
  }

  /** Logs the problems of a tracker from now on, until `stop`. `position` is read again for each line. */
  follow(local: RegistryNode, position: LogPosition): void {
    this.#position = position
    if (!isLogged(this.logger, 'warn')) return
    const start = describeStart(local)
    if (start !== undefined) this.#write('info', start)
    const warn = (warning: Warning): void => this.#warn(warning)
    const ends = [
      warnOfProblems(local, warn),
      warnOfLocalAddresses(local, warn),
      warnOfLostAddresses(local, warn),
    ]
    this.#unfollow = () => {
      for (const end of ends) end()
    }
  }

  /** Ends `follow` and all reminders. */
  stop(): void {
    this.#unfollow()
    this.#warnings.stop()
  }

  /** An instance has appeared, or is in a new state. */
  state(instance: Instance): void {
    this.#writeAboutService(instance, () =>
      instance.state === 'ready'
        ? `${who(instance)} became available${where(instance)}`
        : `${who(instance)} is ${instance.state}${where(instance)}${describeReason(instance)}`,
    )
  }

  down(instance: Instance, reason: ServiceDownReason): void {
    this.#writeAboutService(
      instance,
      () => `${who(instance)} is no longer available${where(instance)}: ${reason}`,
    )
  }

  #writeAboutService({ id }: Instance, line: () => string): void {
    if (this.silent) return
    if (this.#serviceLines.take(1, this.#clock.now())) {
      this.#write('info', line(), { incarnation: incarnationOf(id) })
      return
    }
    const { perSecond } = SERVICE_LINES
    this.#warn({
      kind: 'service_lines',
      where: '',
      text: () =>
        `services come and go faster than ${perSecond} times a second, so not every change is logged. Check for a node that registers services again and again`,
    })
  }

  /** @param goesOn - whether the node still publishes this entry */
  rejected({ node, name, code, message }: RejectedService, goesOn: () => boolean): void {
    this.#warn({
      kind: 'service_rejected',
      where: `${node} ${name}`,
      text: () => withAdvice('', { code, message }),
      goesOn,
    })
  }

  /** @param isVerdict - false for the first run, which also fails during a normal start */
  probeFailed(instance: Instance, run: ProbeRun, isVerdict: boolean): void {
    const text = (): string =>
      `the ${run.probe} probe of ${who(instance)} ${isVerdict ? 'fails' : 'does not pass yet'}: ${describeFailure(run)}`
    if (isVerdict) this.#warn({ kind: 'probe_failed', where: `${instance.id} ${run.probe}`, text })
    else this.#writeAboutService(instance, text)
  }

  failingVersion(
    service: string,
    version: string,
    { own, peer, peerVersion }: FailingVersion,
    advice: string,
  ): void {
    const calls = `the last ${Math.round(own.calls)} calls to ${service} ${version}`
    const failed =
      own.failures === own.calls
        ? `${calls} have all failed`
        : `about ${Math.round(own.failures)} of ${calls} have failed`
    const other =
      peer.calls === 0
        ? `the lower version ${peerVersion} matches too`
        : `${peerVersion} has failed ${peer.failures} of ${peer.calls}`
    this.#warnAnyway(`${failed}, and ${other}. ${advice}`, 'ROLLCALL_CALL_FAILED')
  }

  mixedMajors(service: string, versions: readonly string[]): void {
    const message = `calls without a requirement have reached two major versions of ${service}: ${versions.join(' and ')}`
    this.#warnAnyway(
      `${message}. Give each call or route a requirement, or '>= 0.0.0' if any version will do`,
      'ROLLCALL_INVALID_REQUIREMENT',
    )
  }

  /** A line of `registration.whenReady` about the requests of an instance. */
  observed(instance: Instance, level: 'info' | 'warn', text: string, code?: RollcallErrorCode): void {
    if (level === 'warn') this.#warnAnyway(`${who(instance)} ${text}`, code)
    else this.#write(level, `${who(instance)} ${text}`)
  }

  /** @param goesOn - whether this node is still on the smaller side */
  keysGivenUp(service: string, why: () => string, goesOn?: () => boolean): void {
    const text = (): string => `this node gives up the keys of ${JSON.stringify(service)}: ${why()}`
    this.#warn({ kind: 'keys_given_up', where: service, text, goesOn })
  }

  keysAssumed(service: string, silent: readonly string[]): void {
    const names = `${silent.slice(0, 5).join(', ')}${silent.length > 5 ? ` and ${silent.length - 5} more` : ''}`
    const text = (): string =>
      `this process takes keys of ${JSON.stringify(service)}, although some nodes have not answered within 5 s: ${names}. If one of them has just started an instance, a key can have two holders for a moment`
    this.#warn({ kind: 'keys_assumed', where: service, text })
  }

  /** @param goesOn - whether a request still waits for this cause */
  holdWaits(service: string, cause: string, what: string, goesOn: () => boolean): void {
    const text = (): string => `${what} of ${JSON.stringify(service)}: ${cause}`
    this.#warn({ kind: 'hold_waits', where: `${service} ${cause}`, text, goesOn })
  }

  leverPulled(lever: Lever): void {
    const { id, by, leftMs, reason } = lever
    const time = `for ${Math.ceil(leftMs / 1_000)} s`
    this.#write(
      'warn',
      `${by.name} (${by.id}) pulled the lever ${id} ${time}: ${describeLever(lever)}. Reason: ${reason}`,
    )
  }

  leverEnded({ id, kind }: Lever, reason: LeverEndReason, by: LeverAuthor): void {
    const cause = reason === 'released' ? `released by ${by.name} (${by.id})` : reason
    this.#write('warn', `the lever ${id} (${kind}) has ended: ${cause}`)
  }

  leverRejected(event: RejectedLever): void {
    this.#warn({ kind: 'lever_rejected', where: event.node, text: () => withAdvice('', event) })
  }

  stale(name: string): void {
    this.#warn({
      kind: 'service_stale',
      where: name,
      text: () =>
        `no instance of ${JSON.stringify(name)} matches any longer, so lookups return stale ones. Check the nodes that offer it`,
    })
  }

  /** The tracker has closed itself. */
  identityConflict({ message }: RollcallError): void {
    this.#write('error', message)
  }

  /** An option has a value that cannot work. */
  uselessOption(message: string): void {
    this.#warnAnyway(message, 'ROLLCALL_INVALID_OPTION')
  }

  drainFailed(error: unknown): void {
    const message = isError(error) ? error.message : String(error)
    this.#write('warn', `the option until of shutdown failed, so calls may have been interrupted: ${message}`)
  }

  cleanUpFailed(error: unknown): void {
    const message = isError(error) ? error.message : String(error)
    this.#warnAnyway(`the option after of shutdown failed: ${message}`)
  }

  drainCut(graceMs: number, lost: readonly Lost[]): void {
    const what = describeLost(lost)
    if (what !== undefined)
      this.#warnAnyway(`graceMs (${graceMs} ms) has passed, so the shutdown cuts ${what}`)
  }

  requestsAreLate(): void {
    this.#warnAnyway(
      `graceMs has passed, so "after" begins while requests or handlers still run. ${NO_AWAIT}`,
    )
  }

  cleanUpIsLate(waitedMs: number): void {
    const cure =
      'If it closes your app, the hooks of the app must not await registry.shutdown() or close(). If it is only slow, raise graceMs'
    this.#warnAnyway(
      `a function "after" has not finished within ${waitedMs / 1_000} s, so shutdown() or close() stops waiting. ${cure}`,
    )
  }

  /** A simulated node without a logger warns through the process. */
  #warnAnyway(message: string, code?: RollcallErrorCode): void {
    if (this.logger === undefined) process.emitWarning(message, { code })
    else this.#write('warn', message)
  }

  #warn(warning: Warning): void {
    if (isLogged(this.logger, 'warn')) this.#warnings.warn(warning)
  }

  #write(
    level: LogLevel,
    line: string,
    {
      incarnation = this.#position.incarnation,
      details,
    }: { readonly incarnation?: number | undefined; readonly details?: ProblemDetails | undefined } = {},
  ): void {
    if (this.logger === undefined) return
    writeLine(
      this.logger,
      level,
      withPosition(line, { revision: this.#position.revision, incarnation }),
      details,
    )
  }
}

const who = ({ name, version }: Instance): string => `${name} ${version}`

function where({ node, nodeName, address }: Instance): string {
  const details = [nodeName === '' ? undefined : node, address].filter((detail) => detail !== undefined)
  return ` on ${nodeName || node}${details.length === 0 ? '' : ` (${details.join(', ')})`}`
}
