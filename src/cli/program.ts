import { Argument, Command, CommanderError } from 'commander'
import { LIBRARY_VERSION } from '../base/version.ts'
import { addAgents } from './agent/agent-command.ts'
import type { AgentFlags } from './agent/agent-config.ts'
import type { ConsoleQuery } from './query-console.ts'
import { checkRepeatedFlags } from './flags.ts'
import { formatExitCodes, formatHelp } from './help.ts'
import { addLeverCommands } from './lever-commands.ts'
import { addQueryCommands } from './commands.ts'
import type { DefineCommand } from './commands.ts'
import { completionScript, SHELLS } from './completion.ts'
import type { Shell } from './completion.ts'
import { addRemoteFlags } from './remote/remote-node.ts'

/** What the commands do. If `path` is undefined, they use the only open console. */
export interface CommandActions {
  queryConsole(query: ConsoleQuery, path: string | undefined): Promise<void>
  attach(target: string | undefined): Promise<void>
  runAgent(flags: AgentFlags): Promise<void>
}

/** Builds the parser of the command line. */
export function buildProgram(actions: CommandActions): Command {
  const program = new Command('rollcall')
    .version(LIBRARY_VERSION)
    .helpCommand(false)
    .helpOption('-h, --help', 'show this text')
    // A command can have a flag of the same name as the program.
    .enablePositionalOptions()
    // Otherwise, after a misplaced flag or a misspelt command, the `--version` of a lever would print ours and exit with 0.
    .passThroughOptions()
    .exitOverride()
    .configureHelp({ formatHelp })
  program.option('--exit-codes', 'list the exit codes').on('option:exit-codes', () => {
    program.configureOutput().writeOut?.(formatExitCodes())
    // The parser ends `--version` in the same way.
    throw new CommanderError(0, 'rollcall.exitCodes', '')
  })
  const define: DefineCommand = (usage, summary, ...details) =>
    program
      .command(usage)
      .summary(summary)
      .description([`${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`, ...details].join('\n'))
      .allowExcessArguments(false)

  addQueryCommands(define, (query, path) => actions.queryConsole(query, path))
  addLeverCommands(define, (query, path) => actions.queryConsole(query, path))
  define(
    'console [process]',
    'open an interactive session in the process',
    'Choose the process by the name of its node, its pid, its script, a service that',
    'it offers, or the path of its socket.',
    'The process runs your input as JavaScript. Type help() for a list of commands.',
    'Ctrl-D ends the session, and the process keeps running. If the process hangs,',
    'use Ctrl-\\. Piped input runs line by line and prints plain text.',
  ).action((target: string | undefined) => actions.attach(target))
  addAgents(define, (flags) => actions.runAgent(flags))
  define(
    'completion',
    'print the script that completes commands',
    'For example: source <(rollcall completion bash)',
  )
    .addArgument(new Argument('<shell>').choices(SHELLS))
    .action((shell: Shell) => program.configureOutput().writeOut?.(completionScript(program, shell)))
  addRemoteFlags(program)
  checkRepeatedFlags(program)
  return program
}
