import { CommanderError } from 'commander'
import { HIDDEN_KEY, mayBeKey } from '../base/key-or-name.ts'
import type { AttachOptions } from '../console/client/attach.ts'
import { attachWith } from '../console/client/attach.ts'
import { call } from '../console/client/call.ts'
import { warnOfUnknownVariables } from '../node/settings/variable-names.ts'
import { findSocket, socketOf } from './find-socket.ts'
import { queryConsole } from './query-console.ts'
import type { CallNode } from './targets.ts'
import { remoteNodeOf } from './remote/remote-node.ts'
import type { RemoteNode } from './remote/remote-node.ts'
import { EXIT, exitOf, UsageError } from './exit.ts'
import type { Exit } from './exit.ts'
import { Printer } from './printer.ts'
import type { PrinterStreams } from './printer.ts'
import { buildProgram } from './program.ts'

export type Streams = AttachOptions & PrinterStreams

/** Runs the command line with these arguments. Resolves with the exit code: see `EXIT_MEANINGS`. */
export async function run(args: readonly string[], streams: Streams): Promise<Exit> {
  const printer = new Printer(streams, args.includes('--json'))
  let exit: Exit = EXIT.ok
  let remote: RemoteNode | undefined
  const warn = (message: string): void => printer.printWarning(message)
  const program = buildProgram({
    queryConsole: async (query, path) => {
      warnOfUnknownVariables(process.env, warn)
      exit = await queryConsole(await callerOf(remote, path, printer), query, printer)
    },
    attach: async (target) => {
      warnOfUnknownVariables(process.env, warn)
      exit = await runSession(
        await (target === undefined ? findSocket() : socketOf(target, printer)),
        streams,
        printer,
      )
    },
    runAgent: async (flags) => {
      const { runAgent } = await import('./agent/agent.ts')
      try {
        await runAgent(flags, printer, streams.errors)
      } catch (error) {
        printer.printError(error)
        exit = EXIT.failed
      }
    },
  })
  program.hook('preAction', (_program, command) => {
    remote = remoteNodeOf(command, process.env, warn)
  })
  for (const each of [program, ...program.commands.flatMap((command) => [command, ...command.commands])]) {
    each.configureOutput({ writeOut: (text) => void streams.output.write(text), writeErr: () => undefined })
  }
  try {
    if (args.length === 0) throw new UsageError('no command; see rollcall --help')
    await program.parseAsync(args, { from: 'user' })
    return exit
  } catch (caught) {
    // `--help` and `--version` end this way.
    if (caught instanceof CommanderError && caught.exitCode === 0) return EXIT.ok
    const error = caught instanceof CommanderError ? usageErrorOf(caught, args) : caught
    printer.printError(error)
    return exitOf(error)
  }
}

/** Turns the parser's error into one line, without its prefix "error: ", and without arguments that may be keys. */
function usageErrorOf({ code, message }: CommanderError, args: readonly string[]): UsageError {
  // The value of a known flag is named, because none takes a key.
  const keys = code === 'commander.invalidArgument' ? [] : args.filter(mayBeKey)
  const withoutValue = message.replace(/(unknown option '[\w-]+)=.*'/s, "$1'")
  const text = keys.reduce((rest, key) => rest.replaceAll(key, HIDDEN_KEY), withoutValue)
  return new UsageError(`${text.replace(/^error: /, '').replaceAll('\n', ' ')}; see rollcall --help`)
}

/** Returns the way to the node: HTTP, the console with this path or name, or the only open console. */
async function callerOf(
  remote: RemoteNode | undefined,
  target: string | undefined,
  printer: Printer,
): Promise<CallNode> {
  if (remote !== undefined) {
    const { callUrl } = await import('./remote/call-url.ts')
    return (...query) => callUrl(remote, ...query)
  }
  const socket = await (target ? socketOf(target, printer) : (target ?? findSocket()))
  return (...query) => call(socket, ...query)
}

/** Runs an interactive or piped session in the process. */
async function runSession(path: string, streams: Streams, printer: Printer): Promise<Exit> {
  const { input, output, errors } = streams
  const isTerminal = (errors as Partial<NodeJS.WriteStream>).isTTY === true
  const { by, text, failed } = await attachWith(path, { input, output }, isTerminal ? errors : undefined)
  if (by === 'user') return failed === true ? EXIT.failed : EXIT.ok
  // The cursor may stand behind a prompt.
  streams.errors.write('\n')
  printer.printNote(text)
  return EXIT.ended
}
