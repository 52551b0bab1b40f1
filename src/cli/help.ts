import type { Command, Help } from 'commander'
import { EXIT_MEANINGS } from './exit.ts'

type Row = readonly [term: string, text: string]

/**
 * Formats the text of `--help`, for the program or for one command. Lines are not wrapped: a test checks that they
 * fit.
 */
export function formatHelp(command: Command, helper: Help): string {
  const lines =
    command.parent === null
      ? [
          'Usage: rollcall [--help | --version] [--url <url>] <command> [options]',
          // The hints stand beside the title of the list, so that all fits into a terminal of 24 lines.
          'Commands (see also rollcall <command> --help, and rollcall --exit-codes):',
          ...formatCommands(command, helper).slice(1),
        ]
      : [
          `Usage: ${helper.commandUsage(command)}`,
          command.description(),
          ...(command.commands.length > 0 ? formatCommands(command, helper) : []),
          ...formatRows(
            'Options',
            helper.visibleOptions(command).map((each) => [helper.optionTerm(each), each.description]),
          ),
        ]
  return `${lines.join('\n')}\n`
}

/** The text of `--exit-codes`. */
export const formatExitCodes = (): string =>
  `${formatRows('Exit codes', Object.entries(EXIT_MEANINGS)).join('\n')}\n`

const formatCommands = (command: Command, helper: Help): string[] =>
  formatRows(
    'Commands',
    helper
      .visibleCommands(command)
      .map((each) => [helper.subcommandTerm(each).replace(' [options]', ''), each.summary()]),
  )

function formatRows(title: string, rows: readonly Row[]): string[] {
  const width = Math.max(...rows.map(([term]) => term.length))
  return [`${title}:`, ...rows.map(([term, text]) => `  ${term.padEnd(width)}  ${text}`)]
}
