import { RollcallError } from '../base/errors.ts'
import { flag, listOf, object, ref, text, type Schema } from '../base/json-schema.ts'
import type { LeverSpec } from '../registry/api/levers.ts'
import type { Instance } from '../registry/api/types.ts'
import type { Snapshot } from '../registry/api/watches.ts'
import { FILTERS, LOOKUP, SERVICE, STALE, type Parameter, type Parameters } from './parameters.ts'
import { entriesIn, registryOf, topicsOf, trackerOf, type Subject } from './subject.ts'

/** As a client sent them. The registry checks the values. */
export interface Args {
  readonly name?: string | undefined
  readonly requirement?: string | undefined
  readonly topic?: string | undefined
  readonly id?: string | undefined
  readonly spec?: unknown
  readonly options?: object | undefined
}

export interface QuestionRoute {
  /** Default: `GET`. Every other method needs the token of an administrator, and `POST` has the argument `spec` as its body. */
  readonly method?: 'POST' | 'DELETE'
  /** It may have one of the arguments, as in `{name}`. The others go into the query. */
  readonly path: string
  /** In the OpenAPI document. Default: the name of the question. */
  readonly id?: string
  readonly summary: string
  readonly returns: string
  /** The schema of the answer. With `list`, that of each item. */
  readonly answer: Schema
  /** The field of the response that has the list, and the fields beside it. */
  readonly list?: string
  readonly beside?: Readonly<Record<string, Schema>>
  /** Default: JSON. */
  readonly type?: 'text/plain' | 'text/event-stream'
}

export interface Question {
  /** Its usage, summary and details in the command `rollcall`. */
  readonly command?: readonly [usage: string, summary: string, ...details: string[]]
  /** In their order. */
  readonly args?: Parameters
  readonly options?: Parameters
  /** A text says what to do about a question that has none. */
  readonly route: QuestionRoute | string
  /** Without it, the console and the HTTP API each have their own way. */
  readonly run?: (subject: Subject, args: Args, signal?: AbortSignal) => unknown
}

const REQUIREMENT = 'A requirement is a version range: 2.1.0 (any 2.x), "~> 2.1", ">=2.1 <3".'
const MOMENT = 'A time is 13:02 (local), 13:02:30Z (UTC), 5m (ago), or 2026-01-31T13:02Z.'
const RUN_THERE = 'Run it on the machine of the process'
const TIME: Schema = { type: 'number', minimum: 0, description: 'Milliseconds since 1970.' }

const lastEventId = {
  text: 'Continues after this event. The header Last-Event-ID does the same and has priority.',
}

const timeout = (what: string, ms: string): Parameter => ({
  text: `${what}. Default: ${ms} or more.`,
  schema: { type: 'number', minimum: 1_000, maximum: 600_000 },
  flag: ['--timeout-ms <ms>', `longest time to wait. Default ${ms}`, 'ms'],
})

const TABLE = {
  services: {
    command: ['services [name]', 'list the instances of all services, or of one'],
    args: { name: { text: 'Returns only instances of this service.' } },
    options: {
      node: {
        ...FILTERS.node,
        flag: ['--node <node>', 'only instances on this node, by id or name; repeatable', 'repeated'],
      },
    },
    route: {
      path: '/v1/services',
      summary: 'Lists all instances, in every state.',
      returns: 'Sorted by name, then by version, highest first.',
      answer: ref('Instance'),
      list: 'services',
      beside: { node: object({ id: text, name: text }), degraded: flag },
    },
    run: (subject, { name, options }) => registryOf(subject).services(name, options),
  },
  nodes: {
    command: ['nodes', 'list all nodes that the process knows'],
    route: {
      path: '/v1/nodes',
      summary: 'Lists the known nodes.',
      returns: 'The node that answers comes first.',
      answer: ref('Node'),
      list: 'nodes',
    },
    run: (subject) => subject.nodes(),
  },
  topics: {
    command: ['topics', 'list all topics of the tracker'],
    route: RUN_THERE,
    run: (subject) => topicsOf(trackerOf(subject)),
  },
  list: {
    command: ['list <topic>', 'list the entries of a topic'],
    args: { topic: {} },
    route: RUN_THERE,
    run: (subject, { topic }) => entriesIn(trackerOf(subject), topic as string),
  },
  lookup: {
    command: [
      'lookup <name> [requirement]',
      'look up an instance of a service',
      'The exit code is 6 if no instance matches.',
      REQUIREMENT,
    ],
    args: SERVICE,
    options: LOOKUP,
    route: {
      path: '/v1/lookup/{name}',
      summary: 'Returns one instance to call. Repeated lookups spread the load.',
      returns: 'An instance.',
      answer: ref('Hit'),
    },
    run: (subject, { name = '', requirement, options }) =>
      registryOf(subject).lookup(name, requirement, options),
  },
  explain: {
    command: ['explain <name> [requirement]', 'show why each instance is returned or not', REQUIREMENT],
    args: SERVICE,
    options: LOOKUP,
    route: {
      path: '/v1/explain/{name}',
      summary: 'Explains why a lookup does or does not return each instance.',
      returns: 'One explanation per instance.',
      answer: ref('Explanation'),
      list: 'explanations',
      beside: { service: text },
    },
    run: (subject, { name = '', requirement, options }) =>
      registryOf(subject).explain(name, requirement, options),
  },
  why: {
    command: [
      'why <name> [requirement]',
      'explain the lookups of a past moment',
      'The exit code is 1 if the journal of the node does not reach back so far.',
      MOMENT,
    ],
    args: SERVICE,
    options: {
      ...LOOKUP,
      at: {
        text: 'The moment, in ms since 1970, on the clock of the node. Default: now.',
        schema: TIME,
        flag: ['--at <time>', 'the moment. Default: now', 'moment'],
      },
    },
    route: {
      path: '/v1/why/{name}',
      summary: 'Explains what a lookup returned at a past moment, and what has changed since.',
      returns: 'If the journal does not reach back to the moment, known is false.',
      answer: ref('PastLookup'),
    },
    run: (subject, { name = '', requirement, options }) =>
      registryOf(subject).why(name, requirement, options),
  },
  history: {
    command: ['history [name]', 'list the last changes, with their reasons', MOMENT],
    args: { name: { inUrl: 'service', text: 'Returns only records about instances of this service.' } },
    options: {
      since: {
        text: 'Returns only records of this moment or later, in ms since 1970.',
        schema: TIME,
        flag: ['--since <time>', 'only changes since this moment', 'moment'],
      },
      limit: {
        text: 'Returns only so many of the newest records, at most 10,000. Default: 1,000.',
        schema: { type: 'integer', minimum: 1 },
        flag: ['--limit <n>', 'only so many of the newest. Default 1,000', 'count'],
      },
    },
    route: {
      path: '/v1/history',
      summary: 'Lists the last changes of instances, and the last verdicts about nodes.',
      returns: 'Oldest first.',
      answer: ref('JournalRecord'),
      list: 'records',
    },
    run: (subject, { name, options }) => registryOf(subject).history(name, options),
  },
  unavailable: {
    route: {
      path: '/v1/unavailable',
      summary: 'Lists the services without a ready instance.',
      returns: 'The longest outage comes first.',
      answer: ref('UnavailableService'),
      list: 'services',
    },
    run: (subject) => registryOf(subject).unavailable(),
  },
  watch: {
    command: [
      'watch <name> [requirement]',
      'print each change of a service, until Ctrl-C',
      'The first line shows the current state. A slow reader does not get every state.',
      REQUIREMENT,
    ],
    args: SERVICE,
    options: { ...FILTERS, ...STALE, lastEventId },
    route: {
      path: '/v1/watch/{name}',
      summary: 'Streams the instances of a service: once at the start, then after every change.',
      returns:
        'Events named snapshot, each with a Snapshot as data. The first event is named reset when the stream cannot continue after the last event id.',
      answer: text,
      type: 'text/event-stream',
    },
    run: watch,
  },
  events: {
    command: ['events', 'print each new event, until Ctrl-C'],
    options: {
      status: {
        text: 'Adds the event status every 1.5 s. It shows that the node still runs, and says whether it is frozen or isolated.',
        schema: flag,
      },
      lastEventId,
    },
    route: {
      path: '/v1/events',
      summary: 'Streams the events of the cluster.',
      returns:
        'Events such as service_up and node_down, each with its payload as data. A new client first receives begin. The event reset means that events are missing: read all data again.',
      answer: text,
      type: 'text/event-stream',
    },
  },
  doctor: {
    command: [
      'doctor',
      'ask all nodes, and list what is wrong',
      'The exit code is 8 after a critical finding, and 7 after a warning.',
    ],
    options: { timeoutMs: timeout('Longest time for the examination', '10,000') },
    route: {
      path: '/v1/cluster',
      id: 'cluster',
      summary: 'Asks all nodes what they believe, and lists what is wrong.',
      returns: 'The gravest finding comes first. The first view is that of this node.',
      answer: ref('Examination'),
    },
    run: (subject, { options }, signal) => registryOf(subject).examine({ signal, ...options }),
  },
  pubsubs: {
    command: [
      'pubsubs [name]',
      'list the members and losses of each pubsub',
      'Asks all nodes what waits for each member, and what was dropped and lost.',
      'With a name, it also lists each pair of members and the way that it uses.',
    ],
    args: { name: { text: 'Returns only the pubsub with this name.' } },
    options: { timeoutMs: timeout('Longest wait for the nodes', '3,333') },
    route: {
      path: '/v1/pubsubs',
      summary: 'Lists the members of each pubsub, and their losses.',
      returns: 'A figure is null if no node told it.',
      answer: ref('PubSub'),
      list: 'pubsubs',
    },
    run: (subject, { name, options }) => registryOf(subject).pubsubs(name, options),
  },
  diagnostics: {
    route: {
      path: '/v1/diagnostics',
      summary: 'Returns internal counters and states of the node.',
      returns: 'Counters start at 0 when the node starts.',
      answer: ref('Diagnostics'),
    },
    run: (subject) => subject.diagnostics(),
  },
  drain: {
    command: [
      'drain [name]',
      'remove services without interrupting calls',
      'Drains all services of the process, or only those with this name. Other nodes',
      'stop calling them, and running calls can finish. After --grace-ms the services',
      'are removed. Ctrl-C stops only this command: the drain continues.',
    ],
    args: { name: {} },
    options: {
      graceMs: { flag: ['--grace-ms <ms>', 'time for running calls to finish. Default 7,000', 'ms'] },
      settleMs: { flag: ['--settle-ms <ms>', 'time for other nodes to notice. Default 1,000', 'ms'] },
    },
    route: `${RUN_THERE}, or use "rollcall lever out-of-service"`,
    run: drain,
  },
  metrics: {
    command: [
      'metrics',
      'print the metrics in the format of Prometheus',
      'The process needs the package prom-client. Event counters start at the first',
      'call of this command.',
    ],
    route: {
      path: '/metrics',
      summary: 'Returns metrics for Prometheus. Needs the option metrics.',
      returns: 'Metrics in the text format of Prometheus, or as OpenMetrics.',
      answer: text,
      type: 'text/plain',
    },
  },
  levers: {
    command: ['levers', 'list the levers in force'],
    route: {
      path: '/v1/levers',
      summary: 'Lists the levers in force on this node.',
      returns: 'Oldest first.',
      answer: ref('Lever'),
      list: 'levers',
    },
    run: (subject) => registryOf(subject).levers.list(),
  },
  pull: {
    args: { spec: {} },
    route: {
      method: 'POST',
      path: '/v1/levers',
      id: 'pullLever',
      summary: 'Pulls a lever. Needs the token of the option adminToken.',
      returns: 'The lever is in force.',
      answer: ref('Lever'),
    },
    run: (subject, { spec }) => registryOf(subject).levers.pull(spec as LeverSpec),
  },
  release: {
    args: { id: { text: 'Id of a lever.' } },
    route: {
      method: 'DELETE',
      path: '/v1/levers/{id}',
      id: 'releaseLever',
      summary: 'Ends a lever before its time. Needs the token of the option adminToken.',
      returns: 'The lever has ended.',
      answer: ref('Lever'),
    },
    run: (subject, { id = '' }) => registryOf(subject).levers.release(id),
  },
} as const satisfies Readonly<Record<string, Question>>

export type QuestionName = keyof typeof TABLE

/** What an operator can ask a node. The command, the console, the HTTP API and the OpenAPI document are derived from it. */
export const QUESTIONS: Readonly<Record<QuestionName, Question>> = TABLE

export const QUESTION_NAMES = Object.keys(TABLE) as readonly QuestionName[]

/** The options of a lookup travel to a console in the field `options`, and all others beside the arguments. */
export const nestsOptions = ({ args }: Question): boolean => args === SERVICE

/** The whole body of a response. */
export const responseOf = ({ answer, list, beside }: QuestionRoute): Schema =>
  list === undefined ? answer : object({ ...beside, [list]: listOf(answer) })

async function* watch(
  subject: Subject,
  { name = '', requirement, options }: Args,
  signal?: AbortSignal,
): AsyncGenerator<Snapshot, undefined> {
  yield* registryOf(subject).watch(name, requirement, { ...options, signal })
  throw new RollcallError('ROLLCALL_CLOSED', 'The registry has closed')
}

/** Returns the last instances. The drain continues if the client disconnects. */
async function drain(subject: Subject, { name, options }: Args): Promise<readonly Instance[]> {
  const registrations = registryOf(subject)
    .registrations()
    .filter(({ instance }) => name === undefined || instance.name === name)
  await Promise.all(registrations.map((registration) => registration.drain(options)))
  return registrations.map(({ instance }) => instance)
}
