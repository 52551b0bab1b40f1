import { once } from 'node:events'
import type { Socket } from 'node:net'
import { backgroundClock } from '../../base/time/system.ts'
import { failureOf, runCommand } from './remote-commands.ts'
import { Prompt, type PromptOptions } from './prompt.ts'
import { CLIENT_SCHEMA, encodeMessage, MAX_LINE_LENGTH, MessageReader } from '../message.ts'
import type { Call, ClientMessage, ConsoleMessage, TerminalInfo } from '../message.ts'
import type { Subject } from '../../questions/subject.ts'

/**
 * Unread output of a client that may have stopped reading. It has some time to read it, because a single output can be
 * longer.
 */
const MANY_UNREAD_BYTES = 16 * 1024 * 1024
const MAX_READ_MS = 5_000
/** Unread output after which a client is disconnected at once, because memory is finite. */
const MAX_UNREAD_BYTES = 256 * 1024 * 1024

/** One connected client. It either uses a `repl` with its own variables or runs one command. */
export class Session {
  readonly #socket: Socket
  readonly #subject: Subject
  readonly #reader = new MessageReader<ClientMessage>(CLIENT_SCHEMA, MAX_LINE_LENGTH)
  readonly #options: PromptOptions
  #prompt: Prompt | undefined
  /** Aborts the running command when the client disconnects. */
  #commandAbort: AbortController | undefined
  /** Disconnects the client if it has much to read. */
  #readTimer: ReturnType<typeof backgroundClock.setTimer> | undefined
  #hasEnded = false

  constructor(socket: Socket, subject: Subject, options: PromptOptions) {
    this.#options = options
    this.#socket = socket
    this.#subject = subject
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('end', () => this.#prompt?.input.stop())
    socket.on('drain', () => this.#stopReadTimer())
    socket.on('close', () => {
      this.#stopReadTimer()
      this.#cleanUp()
    })
    // `close` follows every error and cleans up.
    socket.on('error', () => undefined)
  }

  /** Disconnects the client and sends it the reason. Idempotent. */
  close(reason: string): void {
    this.#end({ kind: 'bye', by: 'console', text: reason })
  }

  #receive(chunk: Buffer): void {
    const messages = this.#reader.read(chunk)
    if (messages === undefined) this.close('the client speaks another protocol')
    for (const message of messages ?? []) this.#handle(message)
  }

  #handle(message: ClientMessage): void {
    if (this.#hasEnded) return
    switch (message.kind) {
      case 'hello':
        if (!this.#hasStarted) this.#startRepl(message)
        return
      case 'call':
        if (!this.#hasStarted) void this.#runCommand(message)
        return
      case 'input':
        this.#prompt?.input.write(message.text)
        return
      case 'resize':
        this.#prompt?.terminal.resize(message)
        return
      case 'end':
        this.#prompt?.input.end()
        return
    }
  }

  get #hasStarted(): boolean {
    return this.#prompt !== undefined || this.#commandAbort !== undefined
  }

  /** Waits for a slow client before it takes the next value of the result. */
  async #runCommand({ command, args }: Call): Promise<void> {
    const { signal } = (this.#commandAbort = new AbortController())
    try {
      for await (const value of await runCommand(this.#subject, command, args, signal)) {
        this.#send({ kind: 'item', value })
        if (this.#socket.writableNeedDrain) await once(this.#socket, 'drain', { signal })
      }
      this.#end({ kind: 'done' })
    } catch (error) {
      this.#end(failureOf(error))
    }
  }

  #startRepl(info: TerminalInfo): void {
    const send = (text: string): void => this.#send({ kind: 'output', text })
    const end = (how: object): void => this.#end({ kind: 'bye', by: 'user', text: '', ...how })
    // Tells the client that the process runs, also if its script prints nothing for long.
    send('')
    this.#prompt = new Prompt(this.#subject, { ...info, send, end }, this.#options)
  }

  #send(message: ConsoleMessage): void {
    if (this.#hasEnded) return
    this.#socket.write(encodeMessage(message))
    // A command waits for its client after each item. So a single long item does not show that the client is slow.
    if (message.kind === 'item' || this.#socket.writableLength <= MANY_UNREAD_BYTES) return
    if (this.#socket.writableLength > MAX_UNREAD_BYTES) this.#socket.destroy()
    this.#readTimer ??= backgroundClock.setTimer(() => this.#socket.destroy(), MAX_READ_MS)
  }

  #stopReadTimer(): void {
    this.#readTimer?.cancel()
    this.#readTimer = undefined
  }

  #end(lastMessage: ConsoleMessage): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    const isClosedByConsole = lastMessage.kind === 'bye' && lastMessage.by === 'console'
    // A client that does not read must not keep a closing console open.
    if (this.#socket.writableNeedDrain && isClosedByConsole) this.#socket.destroy()
    // The client may still be sending its script. If that failed, it would not read the rest of the output.
    else if (lastMessage.kind === 'bye' && !isClosedByConsole) this.#socket.end(encodeMessage(lastMessage))
    else this.#socket.end(encodeMessage(lastMessage), () => this.#socket.destroy())
    this.#cleanUp()
  }

  #cleanUp(): void {
    this.#hasEnded = true
    this.#commandAbort?.abort()
    this.#prompt?.close()
  }
}
