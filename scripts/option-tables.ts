import { REGISTRAR_DEFAULTS } from '../src/docker/options.ts'
import { CALLER_DEFAULTS } from '../src/calls/http/options.ts'
import { HTTP_DEFAULTS, HTTP_SERVER_DEFAULTS } from '../src/http/options.ts'
import { METRICS_DEFAULTS } from '../src/metrics/naming.ts'
import { PRESENCE_DEFAULTS } from '../src/presence/options.ts'
import { PUBSUB_DEFAULTS } from '../src/pubsub/options.ts'
import { PROXY_DEFAULTS } from '../src/calls/proxy/options.ts'
import { LOOKUP_DEFAULTS } from '../src/registry/lookup/query.ts'
import { REGISTRY_DEFAULTS } from '../src/registry/options.ts'
import { DRAIN_DEFAULTS } from '../src/registry/registration/drain-options.ts'
import { TRACKER_DEFAULTS } from '../src/tracker/options.ts'
import { MESH_DEFAULTS, NODE_DEFAULTS } from '../src/transports/libp2p/options.ts'
import { membersOf, type Documented } from './doc-comments.ts'

/** The first row is the head. */
export type Table = readonly (readonly string[])[]

/** Whether a table shows the first sentence of each doc comment, or its first paragraph. */
type Length = 'sentence' | 'paragraph'

/** A value as a program writes it, in code type. */
const literal = (value: unknown): string =>
  `\`${typeof value === 'string' ? `'${value}'` : JSON.stringify(value)}\``

const DEFAULT = /^Default:? /

/**
 * The default of an option is its value in `defaults`. If that has none, it is the sentence of the doc comment that begins
 * with "Default", together with a following one that begins with "Otherwise". The other sentences are the meaning.
 */
function optionTable(options: readonly Documented[], defaults: object, length: Length): Table {
  const values = new Map<string, unknown>(Object.entries(defaults))
  const rows = options.map(({ name, isOptional, sentences }) => {
    const isDefault = (sentence: string, index: number): boolean =>
      DEFAULT.test(sentence) ||
      (sentence.startsWith('Otherwise ') && DEFAULT.test(sentences[index - 1] ?? ''))
    const described = sentences.filter(isDefault).join(' ').replace(DEFAULT, '').replace(/\.$/, '')
    const meaning = sentences.filter((sentence, index) => !isDefault(sentence, index))
    if (meaning.length === 0)
      throw new Error(`The option ${name} needs a doc comment that says what it means`)
    const value = values.get(name)
    return [
      `\`${name}\``,
      value === undefined ? inCodeType(described) || (isOptional ? 'none' : 'required') : literal(value),
      meaning.slice(0, length === 'sentence' ? 1 : undefined).join(' '),
    ]
  })
  return [['option', 'default', 'meaning'], ...rows]
}

/** Prints a default such as "1,000" or "true" as the values of the other rows are printed. */
const inCodeType = (text: string): string =>
  /^(?:true|false|[\d,.]+)$/.test(text) ? `\`${text.replaceAll(',', '')}\`` : text

const from = (file: string, ...interfaces: string[]): Documented[] =>
  interfaces.flatMap((name) => membersOf(`src/${file}.ts`, name))

function pick(options: readonly Documented[], names: readonly string[]): Documented[] {
  return names.map((name) => {
    const found = options.find((option) => option.name === name)
    if (found === undefined) throw new Error(`There is no option ${name}`)
    return found
  })
}

const COMMON = [
  'name',
  'cluster',
  'listen',
  'join',
  'advertise',
  'secret',
  'allowAnyone',
  'safeRollouts',
  'profile',
  'logger',
  'zone',
]

const advanced = (options: readonly Documented[]): Documented[] =>
  options.filter(({ name }) => !COMMON.includes(name))

const network = [
  ...from('transports/libp2p/options', 'Libp2pTransportOptions', 'MeshOptions'),
  ...from('node/create-options', 'NetworkOptions', 'ProfileOption', 'TrackerLogOption'),
]
// `NetworkOptions` declares `transport` as users see it.
const tracker = from('tracker/options', 'TrackerOptions').filter(({ name }) => name !== 'transport')
const registry = from('registry/options', 'RegistryBehaviour')
// The empty list of `NODE_DEFAULTS` would allow no node.
const nodeDefaults = {
  ...MESH_DEFAULTS,
  ...NODE_DEFAULTS,
  ...TRACKER_DEFAULTS,
  ...REGISTRY_DEFAULTS,
  allow: undefined,
}

const start = [
  ...from('service/start-registry', 'StartRegistryOptions'),
  ...pick(from('registry/registration/drain-options', 'DrainOptions'), ['graceMs', 'settleMs', 'until']),
  ...pick(from('registry/lifecycle/options', 'ShutdownOptions'), ['after']),
]
const serve = [
  ...from('service/serve-options', 'ServeOptions'),
  ...pick(from('registry/registration/observation', 'WhenReadyOptions'), ['maxErrorRate', 'probePaths']),
]
const lookups = from('registry/api/lookups', 'FilterOptions', 'StaleOptions', 'LookupOptions')
const metrics = [...from('metrics/options', 'MetricsOptions'), ...from('metrics/naming', 'NamingOptions')]

/** The tables of options, by the names that the pages use for them. */
export const OPTION_TABLES = {
  common: optionTable(pick([...network, ...tracker, ...registry], COMMON), nodeDefaults, 'paragraph'),
  network: optionTable(advanced(network), nodeDefaults, 'sentence'),
  tracker: optionTable(advanced(tracker), nodeDefaults, 'sentence'),
  registry: optionTable(advanced(registry), nodeDefaults, 'sentence'),
  startRegistry: optionTable(start, DRAIN_DEFAULTS, 'sentence'),
  serve: optionTable(serve, {}, 'paragraph'),
  createClient: optionTable(from('service/client', 'ClientOptions'), {}, 'paragraph'),
  // The default of `versions` depends on the balance.
  lookups: optionTable(lookups, { ...LOOKUP_DEFAULTS, versions: undefined }, 'paragraph'),
  call: optionTable(from('calls/http/options', 'RequestOptions'), {}, 'sentence'),
  caller: optionTable(
    from('calls/http/options', 'CallerOptions', 'FetchOptions'),
    CALLER_DEFAULTS,
    'sentence',
  ),
  presence: optionTable(from('presence/options', 'PresenceOptions'), PRESENCE_DEFAULTS, 'sentence'),
  pubsub: optionTable(from('pubsub/options', 'PubSubOptions'), PUBSUB_DEFAULTS, 'sentence'),
  lastSeen: optionTable(
    from('presence/postgres/last-seen', 'TableOptions', 'RecordOptions'),
    {},
    'paragraph',
  ),
  proxy: optionTable(from('calls/proxy/options', 'ProxyOptions'), PROXY_DEFAULTS, 'sentence'),
  registrar: optionTable(from('docker/options', 'RegistrarOptions'), REGISTRAR_DEFAULTS, 'sentence'),
  httpOptions: optionTable(
    from('http/options', 'HttpOptions', 'HttpServerOptions'),
    { ...HTTP_DEFAULTS, ...HTTP_SERVER_DEFAULTS },
    'sentence',
  ),
  metricsOptions: optionTable(metrics, METRICS_DEFAULTS, 'sentence'),
} satisfies Record<string, Table>
