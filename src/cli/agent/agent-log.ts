import { hidePasswords } from '../../base/passwords.ts'
import { printable } from '../../console/output/table.ts'
import { splitPosition, withPosition, type LogPosition } from '../../registry/observers/log-position.ts'
import type { Logger } from '../../registry/api/types.ts'
import { systemClock } from '../../base/time/system.ts'

/** From the least to the most important. */
export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const satisfies readonly (keyof Logger)[]

export type LogLevel = (typeof LOG_LEVELS)[number]

export const isLogLevel = (value: unknown): value is LogLevel =>
  (LOG_LEVELS as readonly unknown[]).includes(value)

/** Writes one line per log message: text for people, or JSON with `time`, `level`, `message`, `revision`, `incarnation` and details. */
export class AgentLog implements Logger {
  readonly #output: NodeJS.WritableStream
  readonly #json: boolean
  readonly #lowest: number
  /** It describes the node. The agent logs it once it runs, so that a failed start prints only its error. */
  startLine: string | undefined
  /** Gives its numbers to each line that has none. Set when the node has started. */
  registry: LogPosition | undefined

  /** Drops messages below `level`. */
  constructor(output: NodeJS.WritableStream, json: boolean, level: LogLevel) {
    this.#output = output
    this.#json = json
    this.#lowest = LOG_LEVELS.indexOf(level)
  }

  /**
   * The logger for a registry. A registry logs every instance that comes or goes at level `info`. In a large cluster these
   * are thousands of lines at the start, so here they have level `debug`. Its first line becomes `startLine`.
   */
  get forRegistry(): Logger {
    return {
      debug: (message) => this.debug(message),
      info: (message) => {
        if (this.startLine === undefined) this.startLine = message
        else this.debug(message)
      },
      warn: (message) => this.warn(message),
      warnOfProblem: (message, details) => this.warn(message, details),
      error: (message) => this.error(message),
    }
  }

  debug(message: string): void {
    this.#write('debug', message, {})
  }

  info(message: string, details: object = {}): void {
    this.#write('info', message, details)
  }

  warn(message: string, details: object = {}): void {
    this.#write('warn', message, details)
  }

  error(message: string): void {
    this.#write('error', message, {})
  }

  #write(level: LogLevel, message: string, details: object): void {
    if (LOG_LEVELS.indexOf(level) < this.#lowest) return
    const time = new Date(systemClock.wallNow()).toISOString()
    const [text, position = this.registry] = splitPosition(hidePasswords(message))
    const { revision, incarnation } = position ?? {}
    this.#output.write(
      this.#json
        ? `${JSON.stringify({ time, level, message: text, revision, incarnation, ...details })}\n`
        : `${time} ${level} ${printable(position === undefined ? text : withPosition(text, position))}\n`,
    )
  }
}
