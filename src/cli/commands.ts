import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import { systemClock } from '../base/time/system.ts'
import { readMoment } from '../console/moment.ts'
import type { Parameters } from '../questions/parameters.ts'
import { nestsOptions, QUESTION_NAMES, QUESTIONS, type QuestionName } from '../questions/questions.ts'
import { eachValue, readMs } from './flags.ts'
import type { ConsoleQuery } from './query-console.ts'

/** Adds a command. `details` are further lines of its help text. */
export type DefineCommand = (usage: string, summary: string, ...details: readonly string[]) => Command

/** Runs a command in a node and prints its result. `path`: the socket of the console. */
export type SendQuery = (query: ConsoleQuery, path: string | undefined) => Promise<void>

const READERS = {
  ms: readMs,
  count: readCount,
  moment: (text: string) => readMoment(text, systemClock.wallNow()),
  repeated: eachValue,
} as const

const COUNT: Parameters = { count: { flag: ['--count <n>', 'exit after this many lines', 'count'] } }

/** The flags that tell the command how often to ask. The node does not get them. */
const OWN_FLAGS: Partial<Record<QuestionName, Parameters>> = {
  watch: COUNT,
  events: COUNT,
  doctor: {
    watch: { flag: ['--watch', 'print each change of the findings, until Ctrl-C'] },
    count: { flag: ['--count <n>', 'watch, and exit after this many results', 'count'] },
  },
  levers: { all: { flag: ['--all', 'ask all nodes for their levers with the scope node too'] } },
}

/** Adds a command for each question that has one. */
export function addQueryCommands(define: DefineCommand, sendQuery: SendQuery): void {
  for (const name of QUESTION_NAMES) {
    const question = QUESTIONS[name]
    if (question.command === undefined) continue
    const command = define(...question.command)
    const parameters = Object.values({ ...question.options, ...OWN_FLAGS[name] })
    for (const [usage, help, kind] of parameters.flatMap(({ flag }) => (flag ? [flag] : [])))
      if (kind === undefined) command.option(usage, help)
      else command.option<unknown>(usage, help, READERS[kind] as (text: string) => unknown)
    withConsoleFlags(command).action(async (...values: readonly unknown[]) => {
      const given = command.opts<Omit<ConsoleQuery, 'command' | 'args'> & { readonly socket?: string }>()
      const { socket, count, watch, all } = given
      const options = Object.fromEntries(
        Object.entries(given).filter(([option]) => option in (question.options ?? {})),
      )
      const args = Object.fromEntries(
        Object.keys(question.args ?? {}).map((arg, place) => [arg, values[place]]),
      )
      await sendQuery(
        {
          command: name,
          args: { ...args, ...(nestsOptions(question) ? { options } : options) },
          count,
          watch,
          all,
        },
        socket,
      )
    })
  }
}

/** Adds the flags of every command that asks a node. */
export const withConsoleFlags = (command: Command): Command =>
  command
    .option('--socket <path>', 'node, pid, script, service or socket')
    .option('--json', 'print JSON, also for errors')

function readCount(text: string): number {
  const count = Number(text)
  if (Number.isSafeInteger(count) && count >= 1) return count
  throw new InvalidArgumentError('It must be a whole number, at least 1.')
}
