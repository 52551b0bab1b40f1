import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import { readMoment } from '../console/moment.ts'
import type { CommandName } from '../console/server/remote-commands.ts'
import type { LookupOptions } from '../registry/api/lookups.ts'
import { systemClock } from '../base/time/system.ts'
import { eachValue, readMs } from './flags.ts'
import type { ConsoleQuery } from './query-console.ts'

/** Adds a command. `details` are further lines of its help text. */
export type DefineCommand = (usage: string, summary: string, ...details: readonly string[]) => Command

/** Runs a command in a node and prints its result. `path`: the socket of the console. */
export type SendQuery = (query: ConsoleQuery, path: string | undefined) => Promise<void>

const REQUIREMENT = 'A requirement is a version range: 2.1.0 (any 2.x), "~> 2.1", ">=2.1 <3".'

const MOMENT = 'A time is 13:02 (local), 13:02:30Z (UTC), 5m (ago), or 2026-01-31T13:02Z.'

/** Adds the commands that query the console of a process. */
export function addQueryCommands(define: DefineCommand, sendQuery: SendQuery): void {
  const services = define('services [name]', 'list the instances of all services, or of one')
  services.option('--node <node>', 'only instances on this node, by id or name; repeatable', eachValue)
  queryOnRun(services, ['name'], sendQuery)

  queryOnRun(define('nodes', 'list all nodes that the process knows'), [], sendQuery)

  queryOnRun(define('topics', 'list all topics of the tracker'), [], sendQuery)
  queryOnRun(define('list <topic>', 'list the entries of a topic'), ['topic'], sendQuery)

  const lookup = define(
    'lookup <name> [requirement]',
    'look up an instance of a service',
    'The exit code is 6 if no instance matches.',
    REQUIREMENT,
  )
  const explain = define(
    'explain <name> [requirement]',
    'show why each instance is returned or not',
    REQUIREMENT,
  )
  const why = define(
    'why <name> [requirement]',
    'explain the lookups of a past moment',
    'The exit code is 1 if the journal of the node does not reach back so far.',
    MOMENT,
  ).option('--at <time>', 'the moment. Default: now', readTime)
  for (const command of [lookup, explain, why]) {
    command
      .option('--zone <zone>', 'prefer instances in this zone')
      .option('--versions <policy>', '"highest" or "all" of the matching versions')
      .option('--balance <balance>', 'such as "hash" or "owner". Default: weighted')
      .option('--key <key>', 'for hash or owner: show where this key goes')
    queryOnRun(withFilters(command), ['name', 'requirement'], sendQuery)
  }

  const history = define('history [name]', 'list the last changes, with their reasons', MOMENT)
    .option('--since <time>', 'only changes since this moment', readTime)
    .option('--limit <n>', 'only so many of the newest. Default 1,000', readCount)
  queryOnRun(history, ['name'], sendQuery)

  const watch = define(
    'watch <name> [requirement]',
    'print each change of a service, until Ctrl-C',
    'The first line shows the current state. A slow reader does not get every state.',
    REQUIREMENT,
  )
  queryOnRun(withCount(withFilters(watch)), ['name', 'requirement'], sendQuery)

  queryOnRun(withCount(define('events', 'print each new event, until Ctrl-C')), [], sendQuery)

  const doctor = define(
    'doctor',
    'ask all nodes, and list what is wrong',
    'The exit code is 8 after a critical finding, and 7 after a warning.',
  )
    .option('--timeout-ms <ms>', 'longest time to wait. Default 10,000', readMs)
    .option('--watch', 'print each change of the findings, until Ctrl-C')
    .option('--count <n>', 'watch, and exit after this many results', readCount)
  queryOnRun(doctor, [], sendQuery)

  const pubsubs = define(
    'pubsubs [name]',
    'list the members and losses of each pubsub',
    'Asks all nodes what waits for each member, and what was dropped and lost.',
    'With a name, it also lists each pair of members and the way that it uses.',
  ).option('--timeout-ms <ms>', 'longest time to wait. Default 3,333', readMs)
  queryOnRun(pubsubs, ['name'], sendQuery)

  const drain = define(
    'drain [name]',
    'remove services without interrupting calls',
    'Drains all services of the process, or only those with this name. Other nodes',
    'stop calling them, and running calls can finish. After --grace-ms the services',
    'are removed. Ctrl-C stops only this command: the drain continues.',
  )
    .option('--grace-ms <ms>', 'time for running calls to finish. Default 7,000', readMs)
    .option('--settle-ms <ms>', 'time for other nodes to notice. Default 1,000', readMs)
  queryOnRun(drain, ['name'], sendQuery)

  const metrics = define(
    'metrics',
    'print the metrics in the format of Prometheus',
    'The process needs the package prom-client. Event counters start at the first',
    'call of this command.',
  )
  queryOnRun(metrics, [], sendQuery)
}

interface Flags extends Pick<
  LookupOptions,
  'zone' | 'state' | 'function' | 'capability' | 'versions' | 'balance' | 'key'
> {
  readonly socket?: string
  readonly count?: number
  readonly node?: readonly string[]
  readonly at?: number
  readonly since?: number
  readonly limit?: number
  readonly graceMs?: number
  readonly settleMs?: number
  readonly timeoutMs?: number
  readonly watch?: boolean
}

/** Makes the command send a query with its options and its arguments. `names` are the names of the arguments. */
function queryOnRun(command: Command, names: readonly string[], sendQuery: SendQuery): void {
  withConsoleFlags(command).action(async (...values: readonly unknown[]) => {
    const { socket, count, watch, timeoutMs, node, graceMs, settleMs, ...filters } = command.opts<Flags>()
    const { zone, state, function: fn, capability, versions, balance, key, at, since, limit } = filters
    const args = {
      ...Object.fromEntries(names.map((name, place) => [name, values[place]])),
      ...(names.includes('requirement') && {
        options: { zone, state, function: fn, capability, versions, balance, key, at },
      }),
      since,
      limit,
      node,
      graceMs,
      settleMs,
      timeoutMs,
    }
    await sendQuery({ command: command.name() as CommandName, args, count, watch }, socket)
  })
}

/** Adds the flags of every command that asks a node. */
export const withConsoleFlags = (command: Command): Command =>
  command
    .option('--socket <path>', 'node, pid, script, service or socket')
    .option('--json', 'print JSON, also for errors')

const withFilters = (command: Command): Command =>
  command
    .option('--state <state>', 'only in this state, or "any". Default: ready')
    .option('--function <name/arity>', 'only instances that offer this function')
    .option('--capability <name>', 'only instances with this capability ready')

const readTime = (text: string): number => readMoment(text, systemClock.wallNow())

const withCount = (command: Command): Command =>
  command.option('--count <n>', 'exit after this many lines', readCount)

function readCount(text: string): number {
  const count = Number(text)
  if (Number.isSafeInteger(count) && count >= 1) return count
  throw new InvalidArgumentError('It must be a whole number, at least 1.')
}
