import type { Socket } from 'node:net'
import { watchForHang } from './hang-watch.ts'
import { RollcallError } from '../../base/errors.ts'
import type { RollcallErrorCode } from '../../base/errors.ts'
import type { QuestionName } from '../../questions/questions.ts'
import { endpoints } from '../endpoints.ts'
import { codeOf } from '../path-errors.ts'
import { CONSOLE_SCHEMA, encodeMessage, MessageReader } from '../message.ts'
import type { Call, ConsoleMessage, SCRIPT_COMMAND } from '../message.ts'

/**
 * Runs one command in the process that has the console at `path`, and yields each value of the result. Ends when the
 * command is done or `signal` aborts. A slow reader slows the command down.
 *
 * Throws `ROLLCALL_CONSOLE_PATH`, `ROLLCALL_CONSOLE_ABSENT`, `ROLLCALL_CONSOLE_UNTRUSTED`, `ROLLCALL_CONSOLE_PROTOCOL`,
 * `ROLLCALL_CONSOLE_ENDED`, `ROLLCALL_CONSOLE_TIMEOUT`, and every error of the command itself.
 */
export async function* call(
  path: string,
  command: QuestionName | typeof SCRIPT_COMMAND,
  args: Call['args'],
  signal?: AbortSignal,
): AsyncGenerator<unknown, undefined> {
  const socket = await endpoints.connectTo(path, signal).catch((error: unknown) => {
    if (signal?.aborted === true && codeOf(error) === 'ROLLCALL_CONSOLE_TIMEOUT') return undefined
    throw error
  })
  if (socket === undefined) return
  watchForHang(socket, path)
  const disconnect = (): void => void socket.destroy()
  signal?.addEventListener('abort', disconnect)
  if (signal?.aborted === true) disconnect()
  try {
    socket.write(encodeMessage({ kind: 'call', command, args }))
    for await (const message of receive(socket)) {
      if (message.kind === 'item') yield message.value
      else if (message.kind === 'done') return
      else throw errorOf(message)
    }
    if (signal?.aborted !== true) throw new RollcallError('ROLLCALL_CONSOLE_ENDED')
  } finally {
    signal?.removeEventListener('abort', disconnect)
  }
}

/** Yields messages until the socket closes. Socket errors only end it: `call` notices that the result is incomplete. */
async function* receive(socket: Socket): AsyncGenerator<ConsoleMessage, undefined> {
  const reader = new MessageReader<ConsoleMessage>(CONSOLE_SCHEMA)
  try {
    for await (const chunk of socket as AsyncIterable<Buffer>) {
      const messages = reader.read(chunk)
      if (messages === undefined) throw new RollcallError('ROLLCALL_CONSOLE_PROTOCOL')
      yield* messages
    }
  } catch (error) {
    if (error instanceof RollcallError) throw error
  }
}

function errorOf(message: Exclude<ConsoleMessage, { kind: 'item' | 'done' }>): RollcallError {
  switch (message.kind) {
    case 'failure':
      // A later version may have more codes.
      return new RollcallError(message.code as RollcallErrorCode, message.message)
    case 'bye':
      return new RollcallError('ROLLCALL_CONSOLE_ENDED', `The result is incomplete: ${message.text}`)
    case 'output':
      return new RollcallError('ROLLCALL_CONSOLE_PROTOCOL')
  }
}
