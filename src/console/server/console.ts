import { resolve } from 'node:path'
import { readAll, ANY, POSITIVE, matching } from '../../base/option-table.ts'
import { RollcallError } from '../../base/errors.ts'
import { checkRegistryOrTracker } from '../../base/checks.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import { isRecord } from '../../base/validation.ts'
import { Session } from './session.ts'
import { nounOf, trackerOf, type Subject } from '../../questions/subject.ts'
import { removeName, writeName } from '../name-file.ts'
import { defaultPath, endpoints } from '../endpoints.ts'
import type { Listening } from '../socket-server.ts'

export interface ConsoleOptions {
  /**
   * Path of the Unix socket. Its folder must exist, belong to this user or root, and not be writable by others.
   * Default: `$XDG_RUNTIME_DIR/rollcall/<pid>.sock`. Without `$XDG_RUNTIME_DIR`, the folder is `rollcall-<uid>` in the
   * system's temporary folder. On Windows, the path is a file that leads to a named pipe. It must be inside the user's
   * profile, by default in `AppData\Local\rollcall`.
   */
  readonly path?: string | undefined
  /**
   * How long a loop that was typed at a terminal may block the process, in ms. `Infinity` sets no limit. Default: 2,000,
   * or a quarter of `downPeriodMs` if that is less.
   *
   * It also clears a `setInterval` whose tick it has stopped. It cannot stop a recursion, the callback of `forEach`, or one
   * long call of other code, such as a regular expression, `execSync`, `eval` or a module. Nor does it stop code that fills
   * the memory or calls `process.exit()`. A piped script has no limit.
   */
  readonly maxBlockMs?: number | undefined
  /**
   * Objects of the program that every session gets as variables, such as `{ presence, database }`. It must be a plain object.
   * You may add to it later: a session has the names that exist when it starts, and reads their present values. A name hides a
   * function of the console that has the same name.
   */
  readonly context?: Readonly<Record<string, unknown>> | undefined
}

const DEFAULT_BLOCK_MS = 2_000

/**
 * The open console of a registry or a tracker, with which it closes. A user who can open its socket can run any code in this
 * process.
 */
export class Console implements AsyncDisposable {
  /** Absolute path of the socket. */
  readonly path: string
  readonly #listening: Listening
  readonly #sessions: Set<Session>
  readonly #detach: () => void
  #closing: Promise<void> | undefined

  /** @internal See `openConsole`. */
  constructor(path: string, subject: Subject, listening: Listening, sessions: Set<Session>) {
    this.path = path
    this.#listening = listening
    this.#sessions = sessions
    this.#detach = subject.attach({ close: () => this.#close(`the ${nounOf(subject)} has closed`) })
  }

  /** Ends all sessions and deletes the socket. Idempotent, never rejects. */
  close(): Promise<void> {
    return this.#close('the console has closed')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #close(reason: string): Promise<void> {
    this.#closing ??= this.#shutDown(reason)
    return this.#closing
  }

  async #shutDown(reason: string): Promise<void> {
    this.#listening.server.close()
    for (const session of this.#sessions) session.close(reason)
    await Promise.all([this.#listening.remove(), removeName(this.path)])
    this.#detach()
  }
}

/**
 * Opens a console on a Unix socket or a named pipe, for `npx rollcall console` and `attach`. It accepts any number of sessions. They
 * share the registry or tracker, and each has its own variables. The console never keeps the process alive.
 *
 * The console of a tracker has only nodes, topics, entries, events, metrics and diagnostics.
 *
 * Listeners and timers that were typed stay after their session. Their errors show in that session. After it has ended, an
 * error goes to the `logger` or becomes a process warning, and the listener is removed. A typed health check that throws
 * counts as failed. A typed `authorize` that throws refuses the instance, and stays in force.
 *
 * The console also catches the errors of a function `f` of the program, if a line passes it directly as an argument, or has
 * stored it with `f.bind(…)`. It does not if `f` is inside an object of options, or is passed by a typed function. An error
 * can then end the process, so pass `(...args) => f(...args)`.
 *
 * Rejects with `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_CLOSED`, `ROLLCALL_CONSOLE_PATH`, `ROLLCALL_CONSOLE_UNTRUSTED` or
 * `ROLLCALL_CONSOLE_IN_USE`. For a user of Windows without a profile, it rejects with `ROLLCALL_CONSOLE_UNSUPPORTED`.
 *
 *     const { path } = await openConsole(registry)
 */
export async function openConsole(
  subject: Registry | Tracker,
  options: ConsoleOptions = {},
): Promise<Console> {
  checkRegistryOrTracker(subject)
  checkConsoleOptions(options)
  const {
    path: given,
    context = {},
    maxBlockMs = Math.min(DEFAULT_BLOCK_MS, trackerOf(subject).downPeriodMs / 4),
  } = options
  checkOpen(subject)
  const path = resolve(given ?? (await defaultPath()))
  const sessions = new Set<Session>()
  const listening = await endpoints.open(path, (socket) => {
    socket.unref()
    const session = new Session(socket, subject, { maxBlockMs, context })
    sessions.add(session)
    socket.once('close', () => sessions.delete(session))
  })
  await writeName(path, trackerOf(subject).name)
  const console = new Console(path, subject, listening, sessions)
  listening.server.unref()
  try {
    // It may have closed while the socket was created.
    checkOpen(subject)
  } catch (error) {
    await console.close()
    throw error
  }
  return console
}

/** @internal Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function checkConsoleOptions(options: ConsoleOptions): void {
  const path = matching(/^[^\0]+$/, 'must be the path of a socket')
  const { context } = readAll({ path: [path], maxBlockMs: [POSITIVE], context: [ANY] }, options)
  if (context !== undefined && !isPlainObject(context))
    throw new RollcallError(
      'ROLLCALL_INVALID_ARGUMENT',
      'The option context must be a plain object that gives each value a name, such as { presence }',
    )
}

/** Also in a test runner, which has an `Object.prototype` of its own. */
const isPlainObject = (value: unknown): boolean =>
  isRecord(value) && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null

function checkOpen({ closed }: Subject): void {
  if (closed) throw new RollcallError('ROLLCALL_CLOSED')
}
