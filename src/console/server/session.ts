import { once } from 'node:events'
import type { Socket } from 'node:net'
import { clearLine, cursorTo } from 'node:readline'
import type { REPLServer } from 'node:repl'
import { PassThrough, Writable } from 'node:stream'
import { backgroundClock } from '../../base/time/system.ts'
import { failureOf, runCommand } from './remote-commands.ts'
import { ReplCommands } from './repl-commands.ts'
import { reportOpenCommands, withoutPrefix, writerFor } from './repl-errors.ts'
import { completeNames } from './name-completion.ts'
import { nodeRepl } from './node-repl.ts'
import { PipedLines } from './piped-lines.ts'
import { CLIENT_SCHEMA, encodeMessage, MAX_LINE_LENGTH, MessageReader, OTHER_PROTOCOL } from '../message.ts'
import type { Call, ClientMessage, ConsoleMessage, TerminalInfo, TerminalSize } from '../message.ts'
import type { Subject } from '../subject.ts'
import { printable } from '../output/table.ts'

/**
 * Unread output of a client that may have stopped reading. It has some time to read it, because a single output can be
 * longer.
 */
const MANY_UNREAD_BYTES = 16 * 1024 * 1024
const MAX_READ_MS = 5_000
/** Unread output after which a client is disconnected at once, because memory is finite. */
const MAX_UNREAD_BYTES = 256 * 1024 * 1024

/** What the `repl` takes for the width of a client without a terminal. Tables for such a client are never cut. */
const PLAIN_COLUMNS = 100

/** One connected client. It either uses a `repl` with its own variables or runs one command. */
export class Session {
  readonly #socket: Socket
  readonly #subject: Subject
  readonly #reader = new MessageReader<ClientMessage>(CLIENT_SCHEMA, MAX_LINE_LENGTH)
  #repl: REPLServer | undefined
  #input: PassThrough | PipedLines | undefined
  #terminal: RemoteTerminal | undefined
  #replCommands: ReplCommands | undefined
  /** Aborts the running command when the client disconnects. */
  #commandAbort: AbortController | undefined
  /** Disconnects the client if it has much to read. */
  #readTimer: ReturnType<typeof backgroundClock.setTimer> | undefined
  #hasEnded = false

  constructor(socket: Socket, subject: Subject) {
    this.#socket = socket
    this.#subject = subject
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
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
    if (messages === undefined) this.close(OTHER_PROTOCOL)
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
        this.#input?.write(message.text)
        return
      case 'resize':
        this.#terminal?.resize(message)
        return
      case 'end':
        this.#input?.end()
        return
    }
  }

  get #hasStarted(): boolean {
    return this.#repl !== undefined || this.#commandAbort !== undefined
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
    const terminal = new RemoteTerminal(info, (text) =>
      this.#send({ kind: 'output', text: withoutPrefix(text) }),
    )
    const commands = new ReplCommands(this.#subject, {
      get width() {
        return terminal.isTTY ? terminal.columns : Infinity
      },
      print: (text) => this.#print(text),
    })
    const commandNames = Object.keys(commands.globals)
    const keys = new PassThrough()
    const repl = nodeRepl().start({
      prompt: info.terminal ? `${printable(this.#subject.nodes()[0]?.name ?? '') || 'rollcall'}> ` : '',
      input: keys,
      output: terminal,
      terminal: info.terminal,
      useColors: info.colours,
      writer: writerFor(commandNames, info.colours),
      useGlobal: false,
      ignoreUndefined: true,
      // A preview evaluates a line while it is typed. That would cost a busy process time.
      preview: false,
    })
    this.#repl = repl
    const isUnfinished = reportOpenCommands(repl, commandNames)
    this.#input = info.terminal ? keys : new PipedLines(repl, isUnfinished)
    this.#terminal = terminal
    this.#replCommands = commands
    const defineGlobals = (): void => void Object.assign(repl.context, commands.globals)
    defineGlobals()
    repl.on('reset', defineGlobals)
    repl.on('exit', () => this.#end({ kind: 'bye', by: 'user', text: '' }))
    repl.defineCommand('stop', {
      help: 'End all watches',
      action: () => {
        commands.stopWatches()
        repl.displayPrompt()
      },
    })
    stopWatchesOnInterrupt(repl, commands)
    completeNames(repl, this.#subject)
  }

  /** Prints above the line that the user is typing. */
  #print(text: string): void {
    if (this.#terminal === undefined) return
    if (this.#terminal.isTTY) {
      cursorTo(this.#terminal, 0)
      clearLine(this.#terminal, 0)
    }
    this.#terminal.write(`${text}\n`)
    if (this.#terminal.isTTY) this.#repl?.displayPrompt(true)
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
    else this.#socket.end(encodeMessage(lastMessage), () => this.#socket.destroy())
    this.#cleanUp()
  }

  #cleanUp(): void {
    this.#hasEnded = true
    this.#commandAbort?.abort()
    this.#replCommands?.stopWatches()
    this.#repl?.close()
  }
}

/** The terminal of the client, as a stream that a `repl` can write to. */
class RemoteTerminal extends Writable {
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

/** Makes Ctrl-C end the watches. Without a watch, Ctrl-C works as in every `repl`. */
function stopWatchesOnInterrupt(repl: REPLServer, commands: ReplCommands): void {
  const defaultListeners = repl.listeners('SIGINT')
  repl.removeAllListeners('SIGINT')
  repl.on('SIGINT', () => {
    if (commands.stopWatches()) repl.displayPrompt(true)
    else for (const listener of defaultListeners) Reflect.apply(listener, repl, [])
  })
}
