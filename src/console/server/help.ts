import { QUESTION_NAMES, QUESTIONS } from '../../questions/questions.ts'

/** How each function is called and what it does, in one line. More lines follow for `help(name)`. */
type Entry = readonly [usage: string, summary: string, ...details: string[]]

const FILTERS = "Options, such as { state: 'any' } or { zone: 'north' }, can follow the requirement."
const MOMENT = "A time is '13:02' (local), '13:02:30Z' (UTC), '5m' (ago), or ms since the epoch."
const UNTIL_STOP = 'You can go on typing meanwhile. Ctrl-C or .stop ends it.'

const ENTRIES: Readonly<Record<string, Entry>> = {
  services: [
    "services(), services('X')",
    'all services, or the instances of one',
    "services('node-1') lists the services of a node. If a service has that name too, write services(undefined, { node: 'node-1' }).",
    "The table is an array of instances: try services('X')[0].address",
  ],
  lookup: [
    "lookup('X', '~> 2.1')",
    'look up an instance of a service',
    'It returns what the code of this process would get.',
    FILTERS,
  ],
  explain: ["explain('X', '~> 2.1')", 'why each instance is returned or not', FILTERS],
  why: ["why('X', '2.1.0', { at: '13:02' })", 'what lookups returned then, and what changed', MOMENT],
  history: [
    "history(), history('X')",
    'the last changes, with their reasons',
    "It takes the options since and limit: history('X', { since: '5m' })",
    MOMENT,
  ],
  watch: [
    "watch('X')",
    'a line per change, until Ctrl-C or .stop',
    'It takes a requirement and options, as lookup does.',
    UNTIL_STOP,
  ],
  levers: ['levers()', 'the levers in force'],
  pull: [
    'pull({ kind, reason, forMs })',
    'pull a lever, as "rollcall lever" does',
    "For example: pull({ kind: 'out-of-service', service: 'X', version: '2.1.0', reason: 'bad release', forMs: 600_000 })",
  ],
  release: ["release('id')", 'end a lever', 'levers() shows the ids.'],
  doctor: [
    'doctor()',
    'ask all nodes, and list what is wrong',
    'It takes the option timeoutMs. Inside other code, await it.',
    'await examine() does the same.',
  ],
  pubsubs: [
    "pubsubs(), pubsubs('X')",
    'the members and losses of each pubsub',
    'With a name, it also lists each pair of members and the way that it uses.',
    'It asks all nodes. Inside other code, await it.',
  ],
  drain: [
    "drain(), drain('X')",
    'remove services without interrupting calls',
    "It drains all services of this process, or those with the name. It takes the options graceMs and settleMs: drain('X', { graceMs: 2_000 })",
    'The drain goes on after Ctrl-C.',
  ],
  registry: ['registry', 'the registry itself, with its whole API'],
  nodes: ['nodes()', 'this node and all nodes that it knows', 'The first row is this node.'],
  topics: ['topics()', 'all topics, with the number of their entries'],
  list: ["list('room:lobby')", 'the entries of a topic'],
  events: [
    'events()',
    'a line per event, until Ctrl-C or .stop',
    'It prints service_up, service_down, the events of nodes, and all others that "rollcall events" prints.',
    UNTIL_STOP,
    "events.once and the rest of Node's module events work too.",
  ],
  metrics: [
    'metrics()',
    'the metrics in the format of Prometheus',
    'The process needs the package prom-client.',
  ],
  diagnostics: ['diagnostics()', 'the internal state of this node'],
  tracker: ['tracker', 'the tracker itself, with its whole API'],
  help: ['help(), help(nodes)', 'this text, or more about one function'],
}

/** A question without an entry gets the summary of its command. */
const OTHERS: Readonly<Record<string, Entry>> = Object.fromEntries(
  QUESTION_NAMES.flatMap((name) =>
    name in ENTRIES ? [] : [[name, [`${name}()`, QUESTIONS[name].command?.[1] ?? '']]],
  ),
)

const ALIASES: Readonly<Record<string, string>> = { examine: 'doctor', lever: 'pull' }

const FOOT = `.exit, Ctrl-D                        leave; the process keeps running

Tables are plain data: try nodes()[0].name
Tab completes the names of services, topics and nodes: try list(' and Tab`

const lineOf = ([usage, summary]: Entry): string => `${usage.padEnd(37)}${summary}`

/** The list of all `globals` and of the variables of the program, which hide them. Or the text about one, which is given by its value or its name. */
export function helpText(
  globals: Readonly<Record<string, unknown>>,
  ofProgram: readonly string[],
  topic: unknown,
): string {
  const entries = Object.entries({ ...ENTRIES, ...OTHERS }).filter(
    ([name]) => name in globals && !ofProgram.includes(name),
  )
  const own = ofProgram.map((name) => lineOf([`${name} `, 'from the program']))
  if (topic === undefined) return [...entries.map(([, entry]) => lineOf(entry)), ...own, FOOT].join('\n')
  const given =
    typeof topic === 'string' ? topic : Object.keys(globals).find((name) => globals[name] === topic)
  const [, entry] = entries.find(([name]) => name === given || name === ALIASES[given ?? '']) ?? []
  if (entry === undefined) return 'That is no function of the console. help() lists them'
  return [lineOf(entry), ...entry.slice(2)].join('\n')
}
