import { StringDecoder } from 'node:string_decoder'
import { isRecord } from '../base/validation.ts'

/**
 * The protocol between a console and a client. Each message is one line of JSON in UTF-8 with a `kind`.
 *
 * A session: the client sends `hello`, then `input` and `resize`. The console sends `output`, and `bye` at the end. The
 * console does the line editing, so the client sends every key as it is typed.
 *
 * One command: the client sends `call` and nothing else. The console sends one `item` per value, then `done` or
 * `failure`. It sends `bye` instead if it closes first. No code is evaluated.
 */
export type ClientMessage =
  | ({ readonly kind: 'hello' } & TerminalInfo)
  | { readonly kind: 'input'; readonly text: string }
  | ({ readonly kind: 'resize' } & TerminalSize)
  /** There is no more input. */
  | { readonly kind: 'end' }
  | ({ readonly kind: 'call' } & Call)

export type ConsoleMessage =
  | { readonly kind: 'output'; readonly text: string }
  /** The last message of a session: which side ended it, and why. */
  | { readonly kind: 'bye'; readonly by: 'user' | 'console'; readonly text: string; readonly failed?: true }
  | { readonly kind: 'item'; readonly value: unknown }
  /** The last message of a successful command. */
  | { readonly kind: 'done' }
  /**
   * The last message of a failed command. The code is that of a `RollcallError`; a later version may send new codes.
   */
  | { readonly kind: 'failure'; readonly code: string; readonly message: string }

/** A command and its arguments. The console checks both. */
export interface Call {
  readonly command: string
  readonly args: Readonly<Record<string, unknown>>
}

/** The command that returns the path of the main script. Only the search for a console sends it. */
export const SCRIPT_COMMAND = 'script'

/** In characters. */
export interface TerminalSize {
  readonly columns: number
  readonly rows: number
}

export interface TerminalInfo extends TerminalSize {
  /** False: the client reads and writes plain text, for example in a pipe. */
  readonly terminal: boolean
  readonly colours: boolean
  /** A person types the input, so it is no script, even if the output is plain text. */
  readonly typed?: boolean
  /** Such a client records the session. So it gets prompts, and sends Ctrl-C as a terminal does. */
  readonly prompts?: boolean
}

type Message = ClientMessage | ConsoleMessage
type FieldTypes = Readonly<Record<string, 'string' | 'boolean' | 'size' | 'record' | 'any'>>
export type Schema<M extends Message> = Readonly<Record<M['kind'], FieldTypes>>

const SIZE: FieldTypes = { columns: 'size', rows: 'size' }

export const CLIENT_SCHEMA: Schema<ClientMessage> = {
  hello: { terminal: 'boolean', colours: 'boolean', ...SIZE },
  input: { text: 'string' },
  resize: SIZE,
  end: {},
  call: { command: 'string', args: 'record' },
}

export const CONSOLE_SCHEMA: Schema<ConsoleMessage> = {
  output: { text: 'string' },
  bye: { by: 'string', text: 'string' },
  item: { value: 'any' },
  done: {},
  failure: { code: 'string', message: 'string' },
}

/** Longest line that a console accepts, in UTF-16 units. Clients of this package send no longer ones. */
export const MAX_LINE_LENGTH = 8 * 1024 * 1024

export const encodeMessage = (message: Message): string => `${JSON.stringify(message)}\n`

/** Decodes messages from the chunks of a socket. */
export class MessageReader<M extends Message> {
  readonly #schema: Schema<M>
  readonly #maxLineLength: number
  readonly #decoder = new StringDecoder()
  /** The parts of an unfinished line. To join them for each chunk would take minutes for a long line. */
  #parts: string[] = []
  #length = 0

  /** @param maxLineLength - in UTF-16 units. Default: no limit, because a client trusts its console */
  constructor(schema: Schema<M>, maxLineLength = Infinity) {
    this.#schema = schema
    this.#maxLineLength = maxLineLength
  }

  /** Returns the messages that this chunk completes, or undefined if one of them is invalid. */
  read(chunk: Buffer): M[] | undefined {
    const messages: (M | undefined)[] = []
    for (const [index, part] of this.#decoder.write(chunk).split('\n').entries()) {
      // Each part but the first follows the end of a line.
      if (index > 0) messages.push(this.#parse(this.#takeLine()))
      this.#parts.push(part)
      this.#length += part.length
    }
    if (this.#length > this.#maxLineLength) return undefined
    return messages.every((message) => message !== undefined) ? messages : undefined
  }

  #takeLine(): string {
    const line = this.#parts.join('')
    this.#parts = []
    this.#length = 0
    return line
  }

  #parse(line: string): M | undefined {
    let message: unknown
    try {
      message = JSON.parse(line)
    } catch {
      return undefined
    }
    if (!isRecord(message) || typeof message['kind'] !== 'string') return undefined
    if (!Object.hasOwn(this.#schema, message['kind'])) return undefined
    const fields = Object.entries<string>(this.#schema[message['kind'] as M['kind']])
    const isValid = fields.every(([field, type]) => hasType(message[field], type))
    // The type system cannot derive `M` from the check of each field.
    return isValid ? (message as unknown as M) : undefined
  }
}

function hasType(value: unknown, type: string): boolean {
  if (type === 'any') return value !== undefined
  if (type === 'record') return isRecord(value)
  if (type === 'size') return Number.isInteger(value) && Number(value) > 0
  return typeof value === type
}
