import { isSwarmTask, type Container, type ContainerEvent } from './engine.ts'

/** The signals of Linux, from number 1 on. `os.constants` has those of this machine, which may not be that of the engine. */
const NAMES = (
  'HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT ' +
  'CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS'
).split(' ')

const NUMBERS: ReadonlyMap<string, number> = new Map([
  ...NAMES.map((name, index) => [name, index + 1] as const),
  ...Object.entries({ IOT: 6, CLD: 17, POLL: 29, RTMIN: 34, RTMAX: 64 }),
])

const [KILL, TERM] = [9, 15]

/** Other signals, such as SIGHUP, only tell a program something. */
export const isStopSignal = ({ action, signal }: ContainerEvent, { Config }: Container): boolean =>
  action === 'kill' && (signal === KILL || signal === numberOf(String(Config?.StopSignal ?? '')))

/** The engine keeps the signal as it was written. It sends TERM if there is none, or if it cannot read it. */
function numberOf(text: string): number {
  if (/^\+?\d+$/.test(text)) return Number(text) || TERM
  const [, name = '', offset = 0] = /^(?:SIG)?(\w+)([+-]\d+)?$/.exec(text.toUpperCase()) ?? []
  const number = NUMBERS.get(name)
  return number === undefined ? TERM : number + Number(offset)
}

/** The engine does not report the time of `docker stop --timeout`, and a busy engine kills late. This covers both, ms. */
const STOP_MARGIN_MS = 120_000

/** A container that still runs so long after its stop signal is not being stopped: it has ignored a `docker kill`. */
export function maxStoppingMs(container: Container): number {
  // Only a manager of Swarm knows the grace period of a task.
  const seconds = container.Config?.StopTimeout ?? (isSwarmTask(container) ? -1 : 0)
  return seconds < 0 ? Infinity : seconds * 1_000 + STOP_MARGIN_MS
}
