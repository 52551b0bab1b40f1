import { StringDecoder } from 'node:string_decoder'
import type { Readable, Writable } from 'node:stream'
import { RollcallError } from '../../base/errors.ts'
import { watchForHang } from './hang-watch.ts'
import { recordInput } from './recorded-input.ts'
import { checkOptions } from '../../base/validation.ts'
import { endpoints } from '../endpoints.ts'
import { CONSOLE_SCHEMA, encodeMessage, MessageReader } from '../message.ts'
import type { ClientMessage, ConsoleMessage, TerminalInfo, TerminalSize } from '../message.ts'

export interface AttachOptions {
  /** What the user types. A terminal is in raw mode during the session. Any other input is a script. */
  readonly input: Readable & Partial<Pick<NodeJS.ReadStream, 'isTTY' | 'setRawMode'>>
  /** The session uses plain text unless both streams are terminals. */
  readonly output: Writable & Partial<Pick<NodeJS.WriteStream, 'isTTY' | 'columns' | 'rows' | 'hasColors'>>
}

/** How a session ended. */
export interface AttachEnd {
  /** `user`: by `.exit`, Ctrl-D, Ctrl-\ or the end of the input. `console`: the console closed or its process ended. */
  readonly by: 'user' | 'console'
  /** The reason, as text for people. Empty when the user ended the session. */
  readonly text: string
  /** Present if a piped script stopped at an error. The output shows the error. */
  readonly failed?: true
}

/** Ctrl-\. The client handles it itself, so it works even if the process hangs. */
const DETACH_KEY = '\x1c'

/** In this mode, a terminal marks the start and the end of pasted text. */
const BRACKETED_PASTE = { on: '\x1b[?2004h', off: '\x1b[?2004l' }

const DEFAULT_SIZE: TerminalSize = { columns: 80, rows: 24 }

const PROCESS_ENDED: AttachEnd = { by: 'console', text: 'the process has ended' }

/**
 * Connects a terminal or a pipe to the console at `path`. Resolves when the session has ended and the terminal is
 * back in its normal mode.
 *
 * Input that is no terminal runs as a script. A program can send a line and wait for its result: complete statements run
 * when the input ends or pauses for 25 ms, and at least twice a second. A script stops at its first error, also that of a
 * callback.
 *
 * Rejects with `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_CONSOLE_PATH`, `ROLLCALL_CONSOLE_ABSENT` or
 * `ROLLCALL_CONSOLE_UNTRUSTED`, and with `ROLLCALL_CONSOLE_TIMEOUT` if the process hangs.
 *
 *     const { by, text } = await attach(path, { input: process.stdin, output: process.stdout })
 */
export async function attach(path: string, options: AttachOptions): Promise<AttachEnd> {
  checkOptions(options, ['input', 'output'])
  return await attachWith(path, options, undefined)
}

/** @param terminal - where a person can edit a line, if the output is no terminal. The session is then recorded in the output. */
export async function attachWith(
  path: string,
  { input, output }: AttachOptions,
  terminal: NodeJS.WritableStream | undefined,
): Promise<AttachEnd> {
  const socket = await endpoints.connectTo(path)
  const typed = input.isTTY === true
  const isTerminal = typed && output.isTTY === true
  const isRecorded = typed && !isTerminal && terminal !== undefined
  const size = (): TerminalSize => ({
    columns: output.columns || DEFAULT_SIZE.columns,
    rows: output.rows || DEFAULT_SIZE.rows,
  })
  const info: TerminalInfo = {
    terminal: isTerminal,
    typed,
    ...(isRecorded && { prompts: true }),
    colours: isTerminal && output.hasColors?.() === true,
    ...size(),
  }
  const send = (message: ClientMessage): boolean => socket.writable && socket.write(encodeMessage(message))
  const setModes = (isOn: boolean): void => {
    if (!isTerminal) return
    input.setRawMode?.(isOn)
    if (output.writable) output.write(isOn ? BRACKETED_PASTE.on : BRACKETED_PASTE.off)
  }

  return new Promise((resolve, reject) => {
    const stopWatching = watchForHang(socket, path)
    // Who has got a prompt decides how long to wait.
    if (typed) socket.once('data', stopWatching)
    const decoder = new StringDecoder()
    const reader = new MessageReader<ConsoleMessage>(CONSOLE_SCHEMA)
    let end = PROCESS_ENDED

    const onInput = (chunk: Buffer | string): void => {
      const text = typeof chunk === 'string' ? chunk : decoder.write(chunk)
      if ((isTerminal || isRecorded) && text.includes(DETACH_KEY)) {
        end = { by: 'user', text: '' }
        socket.destroy()
      } else if (!isRecorded && !send({ kind: 'input', text })) input.pause()
    }
    const onInputEnd = (): void => void send({ kind: 'end' })
    const onResize = (): void => void send({ kind: 'resize', ...size() })
    const recorded = isRecorded
      ? recordInput({ input, output, terminal }, (text) => void send({ kind: 'input', text }), onInputEnd)
      : undefined
    const show = (text: string): void => {
      output.write(text)
      recorded?.shown(text)
    }

    socket.on('data', (chunk: Buffer) => {
      const messages = reader.read(chunk)
      if (messages === undefined) {
        end = { by: 'console', text: 'this socket is not a rollcall console, or its version is incompatible' }
        socket.destroy()
      }
      for (const message of messages ?? []) {
        if (message.kind === 'output') show(message.text)
        else if (message.kind === 'bye')
          end = { by: message.by, text: message.text, ...(message.failed && { failed: true }) }
      }
    })
    socket.on('drain', () => void input.resume())
    // `close` follows every error and ends the session.
    socket.on('error', () => undefined)
    socket.once('close', () => {
      input.off('data', onInput).off('end', onInputEnd)
      output.off('resize', onResize)
      setModes(false)
      recorded?.close()
      input.pause()
      if (socket.errored instanceof RollcallError) reject(socket.errored)
      else resolve(end)
    })

    send({ kind: 'hello', ...info })
    setModes(true)
    input.on('data', onInput).on('end', onInputEnd)
    output.on('resize', onResize)
  })
}
