import { TokenBucket } from '../../core/token-bucket.ts'
import type { RollcallError, RollcallErrorCode } from '../../errors.ts'
import type { Clock } from '../../tracker/ports.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import type { TrackerEvents } from '../../tracker/types.ts'
import { throwUncaught } from '../../tracker/uncaught.ts'
import { incarnationOf } from '../definition/instance.ts'
import { withPosition, type LogPosition } from './log-position.ts'
import type { Instance, Logger } from '../api/types.ts'
import type { RejectedLever, RejectedService, ServiceDownReason } from '../api/events.ts'
import { describeLever } from '../api/describe-lever.ts'
import type { Lever, LeverAuthor, LeverEndReason } from '../api/levers.ts'
import { RepeatedWarnings, type Warning } from './repeated-warnings.ts'
import { warnOfLocalAddresses, warnWhenAlone } from './setup-warnings.ts'

/** What to do about an error that a peer or the network causes. */
const ADVICE: Partial<Record<RollcallErrorCode, string>> = {
  ROLLCALL_PEER_UNREACHABLE:
    'Check the option join of this node, the option listen of the other node, and the firewall between them',
  ROLLCALL_JOIN_FAILED: 'The node calls it again',
  ROLLCALL_PROTOCOL_MISMATCH: 'Run the same version of rollcall on all nodes',
  ROLLCALL_FRAME_INVALID: 'Run the same version of rollcall on all nodes',
  ROLLCALL_MESSAGE_UNKNOWN: 'Run the same version of rollcall on all nodes',
  ROLLCALL_FRAME_LIMIT: 'Set the same size limits (maxFrameBytes, maxMetaBytes and others) on all nodes',
  ROLLCALL_SYNC_FAILED: 'The node tries again. If this goes on, check the network between the two nodes',
  ROLLCALL_SERVICE_INVALID:
    'Correct the program on that node, or run the same version of rollcall on all nodes',
  ROLLCALL_SERVICE_UNAUTHORIZED: 'If the node may publish it, change the option authorize',
  ROLLCALL_LEVER_FORBIDDEN: 'If the node may pull levers, add its id to the option administrators',
  ROLLCALL_LEVER_INVALID: 'Run the same version of rollcall on all nodes',
  ROLLCALL_LEVER_UNCONFIRMED: 'Run rollcall doctor: the administrator must be up, and must hear this node',
  ROLLCALL_STATE_FILE: 'Check the path and its permissions. The node works without the file',
}

/**
 * Lines per second about services that come and go, and how long a burst may be. 10,000 services may come at once. A
 * broken node could otherwise fill the disks of all others.
 */
const SERVICE_LINES = { perSecond: 10, burstSeconds: 1_000 }

/**
 * Writes all log lines of a registry. Warnings say what to do, and are not repeated too often. An error of the logger
 * becomes an `uncaughtException`.
 */
export class RegistryLog {
  readonly #logger: Logger | undefined
  readonly #clock: Clock
  readonly #warnings: RepeatedWarnings
  readonly #serviceLines = new TokenBucket(SERVICE_LINES.perSecond, SERVICE_LINES.burstSeconds)
  #position: LogPosition = { revision: 0, incarnation: 0 }
  #unfollow: () => void = () => undefined

  constructor(logger: Logger | undefined, clock: Clock) {
    this.#logger = logger
    this.#clock = clock
    this.#warnings = new RepeatedWarnings(clock, (line) => this.#write('warn', line))
  }

  get silent(): boolean {
    return this.#logger === undefined
  }

  /** Logs the problems of a tracker from now on, until `stop`. `position` is read again for each line. */
  follow(tracker: Tracker, position: LogPosition): void {
    this.#position = position
    if (this.silent) return
    const onProblem = ({ where, error }: TrackerEvents['problem'][0]): void =>
      this.#warn({
        kind: 'problem',
        where: `${error.code} ${where}`,
        text: () => withAdvice(error.message.includes(where) ? '' : `${nameOf(tracker, where)}: `, error),
        goesOn: () => tracker.diagnostics().dials.some((dial) => dial.where === where),
      })
    const onRejected = ({ from, code, message }: TrackerEvents['rejected'][0]): void =>
      this.#warn({
        kind: 'rejected',
        where: `${code} ${from}`,
        text: () => withAdvice(`dropped a message from ${nameOf(tracker, from)}: `, { code, message }),
      })
    const onNameConflict = ({ older, newer }: TrackerEvents['name_conflict'][0]): void => {
      const { name } = newer
      this.#warn({
        kind: 'name_conflict',
        where: name,
        text: () =>
          `two nodes have the name ${JSON.stringify(name)}: ${older.id} and ${newer.id}. Give each node a name of its own`,
        goesOn: () => tracker.nodes().filter((node) => node.name === name && node.status === 'up').length > 1,
      })
    }
    const onIsolated = ({ silent, known }: TrackerEvents['isolated'][0]): void =>
      this.#warn({
        kind: 'isolated',
        where: '',
        text: () =>
          `${silent} of ${known} other nodes became silent together, so this node is probably cut off, and its lookups may be out of date. Check the network of this machine`,
        goesOn: () => tracker.isolated,
      })
    tracker.on('problem', onProblem).on('rejected', onRejected)
    tracker.on('name_conflict', onNameConflict).on('isolated', onIsolated)
    const warn = (warning: Warning): void => this.#warn(warning)
    const ends = [warnWhenAlone(tracker, this.#clock, warn), warnOfLocalAddresses(tracker, warn)]
    this.#unfollow = () => {
      for (const end of ends) end()
      tracker.off('problem', onProblem).off('rejected', onRejected)
      tracker.off('name_conflict', onNameConflict).off('isolated', onIsolated)
    }
  }

  /** Ends `follow` and all reminders. */
  stop(): void {
    this.#unfollow()
    this.#warnings.stop()
  }

  up(instance: Instance): void {
    this.#writeAboutService(instance, () => `${who(instance)} became available${where(instance)}`)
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
      this.#write('info', line(), incarnationOf(id))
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
    this.#write('error', `${message}. Give each process an identity file of its own`)
  }

  /** An option has a value that cannot work. Without a logger, it is a warning of the process. */
  uselessOption(message: string): void {
    if (this.silent) process.emitWarning(message, { code: 'ROLLCALL_INVALID_OPTION' })
    else this.#write('warn', message)
  }

  drainFailed(error: unknown): void {
    const message = error instanceof Error ? error.message : String(error)
    this.#write('warn', `the option until of shutdown failed, so calls may have been interrupted: ${message}`)
  }

  #warn(warning: Warning): void {
    if (!this.silent) this.#warnings.warn(warning)
  }

  #write(level: keyof Logger, line: string, incarnation = this.#position.incarnation): void {
    try {
      this.#logger?.[level](withPosition(line, { revision: this.#position.revision, incarnation }))
    } catch (error) {
      throwUncaught(error)
    }
  }
}

function withAdvice(
  start: string,
  { code, message }: { readonly code: RollcallErrorCode; readonly message: string },
): string {
  const advice = ADVICE[code]
  return `${start}${message}${advice === undefined ? '' : `. ${advice}`}`
}

/** Name and id of a node. Returns any other text unchanged, such as an address. */
function nameOf(tracker: Tracker, id: string): string {
  const name = tracker.nodes().find((node) => node.id === id)?.name ?? ''
  return name === '' ? id : `${name} (${id})`
}

const who = ({ name, version }: Instance): string => `${name} ${version}`

function where({ node, nodeName, address }: Instance): string {
  const details = [nodeName === '' ? undefined : node, address].filter((detail) => detail !== undefined)
  return ` on ${nodeName || node}${details.length === 0 ? '' : ` (${details.join(', ')})`}`
}
