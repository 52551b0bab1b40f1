import { once } from 'node:events'
import { hidePasswords } from '../base/passwords.ts'
import { printable } from '../console/output/table.ts'
import { RollcallError } from '../base/errors.ts'
import { UsageError } from './exit.ts'

export interface PrinterStreams {
  readonly output: NodeJS.WritableStream &
    Partial<Pick<NodeJS.WriteStream, 'isTTY' | 'columns' | 'hasColors'>>
  readonly errors: NodeJS.WritableStream
}

/** Prints text for people or JSON for programs. */
export class Printer {
  readonly json: boolean
  readonly #streams: PrinterStreams

  constructor(streams: PrinterStreams, json: boolean) {
    this.#streams = streams
    this.json = json
  }

  /** The maximum width of a table, in characters. Only a terminal has a limit, because programs read the rest. */
  get width(): number {
    const { isTTY, columns } = this.#streams.output
    return (isTTY === true ? columns : undefined) || Infinity
  }

  /** True on a terminal with colours, unless NO_COLOR or NODE_DISABLE_COLORS is set. */
  get hasColours(): boolean {
    return this.#streams.output.hasColors?.() === true
  }

  /** Resolves when the stream can take more. */
  async write(text: string): Promise<void> {
    if (!this.#streams.output.write(text)) await once(this.#streams.output, 'drain')
  }

  /** Replaces the usual handling of an output that fails, which ends the process. */
  onOutputError(listener: (error: Error) => void): void {
    this.#streams.output.removeAllListeners('error').on('error', listener)
  }

  /** Prints a table. On a terminal with colours, its first line is bold. */
  writeTable(table: string): Promise<void> {
    return this.write(`${this.hasColours ? table.replace(/^(.+)(?=\n)/, '\x1b[1m$1\x1b[22m') : table}\n`)
  }

  /** Prints one value on one line. Fields that are undefined are omitted. */
  writeJson(value: unknown): Promise<void> {
    return this.write(`${JSON.stringify(value)}\n`)
  }

  /** Prints an error to the error stream, as text or JSON. */
  printError(error: unknown): void {
    const message = hidePasswords(error instanceof Error ? error.message : String(error))
    const code = error instanceof RollcallError ? error.code : undefined
    if (this.json) {
      const details = { code: error instanceof UsageError ? 'ROLLCALL_INVALID_ARGUMENT' : code, message }
      this.#streams.errors.write(`${JSON.stringify({ error: details })}\n`)
    } else {
      const lines = message.split('\n').map(printable).join('\n')
      this.printNote(code === undefined ? lines : `${lines} (${code})`)
    }
  }

  /** Prints a warning to the error stream, as text or JSON. */
  printWarning(message: string): void {
    if (this.json) this.#streams.errors.write(`${JSON.stringify({ warning: { message } })}\n`)
    else this.printNote(message)
  }

  /** Prints a line for people to the error stream. */
  printNote(text: string): void {
    this.#streams.errors.write(`rollcall: ${text}\n`)
  }
}
