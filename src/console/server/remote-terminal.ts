import { Writable } from 'node:stream'
import type { TerminalInfo, TerminalSize } from '../message.ts'

/** What the `repl` takes for the width of a client without a terminal. Tables for such a client have no limit. */
const PLAIN_COLUMNS = 100

/** The terminal of the client, as a stream that a `repl` can write to. */
export class RemoteTerminal extends Writable {
  readonly isTTY: boolean
  columns: number
  rows: number

  constructor({ terminal, columns, rows }: TerminalInfo, send: (text: string) => void) {
    super({
      decodeStrings: false,
      write: (chunk: string | Buffer, _encoding, done) => {
        send(chunk.toString())
        done()
      },
    })
    this.isTTY = terminal
    this.columns = terminal ? columns : PLAIN_COLUMNS
    this.rows = rows
  }

  resize({ columns, rows }: TerminalSize): void {
    this.columns = columns
    this.rows = rows
    this.emit('resize')
  }
}
