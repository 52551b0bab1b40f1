import { RollcallError } from '../base/errors.ts'
import { argumentError } from '../base/validation.ts'
import { BRIDGE_FIELD, describeBridge } from '../registry/definition/bridges.ts'
import { defineService } from '../registry/definition/definition.ts'
import { hostOf } from '../registry/definition/local-addresses.ts'
import type { ServiceDefinition } from '../registry/api/types.ts'
import { bestBinding, ingressOf, isInHostNetwork, localGatewayOf, rankedNetworks } from './addresses.ts'
import type { Container } from './engine.ts'
import { isOwnLabel, LABEL_PREFIX, METADATA_PREFIX, nameOf, readLabels, type Label } from './label-text.ts'
import { joinHostPort, type RegistrarOptions } from './options.ts'
import { networkOwnerOf } from './shared-networks.ts'

/** The labels of one service, without the prefix and the number. */
export const LABELS = [
  'name',
  'version',
  'port',
  'scheme',
  'address',
  'network',
  'routed',
  'zone',
  'weight',
  'probe',
  'oneoff',
] as const

const isKnown = (field: string): boolean =>
  field.startsWith(METADATA_PREFIX) || (LABELS as readonly string[]).includes(field)
const NO_SUCH_LABEL = `there is no such label. The labels are ${LABELS.join(', ')} and ${METADATA_PREFIX}*`

/** One service of a container. */
export interface ContainerService {
  /** The number in its labels. '' for labels without one. */
  readonly number: string
  readonly definition: ServiceDefinition
  /** `tcp`, or the path of an HTTP probe. */
  readonly probe: string | undefined
}

type Settings = Pick<RegistrarOptions, 'network' | 'publishedHost'>

/** The labels that describe one service. */
class LabelGroup {
  readonly number: string
  readonly fields = new Map<string, Label>()

  constructor(number: string) {
    this.number = number
  }

  /** An empty label counts as not set: Compose makes one of a variable that is not set. */
  get(field: (typeof LABELS)[number]): string | undefined {
    return this.fields.get(field)?.value || undefined
  }

  /** Throws if the label is missing. */
  need(field: (typeof LABELS)[number]): string {
    const value = this.get(field)
    if (value !== undefined) return value
    throw new RollcallError(
      'ROLLCALL_DOCKER_LABEL',
      `The label ${this.#labelOf(field)} is ${this.fields.has(field) ? 'empty' : 'missing'}`,
    )
  }

  /** Throws if the label is given and does not match. */
  check(field: (typeof LABELS)[number], pattern: RegExp, rule: string): void {
    const value = this.get(field)
    if (value !== undefined && !pattern.test(value)) throw this.fault(field, rule)
  }

  fault(field: string, rule: string): RollcallError {
    return argumentError(
      `The label ${this.#labelOf(field)}`,
      this.fields.get(field)?.value,
      rule,
      'ROLLCALL_DOCKER_LABEL',
    )
  }

  #labelOf(field: string): string {
    return this.fields.get(field)?.label ?? nameOf({ number: this.number, field })
  }
}

export const hasLabels = ({ Config }: Container): boolean =>
  Object.keys(Config?.Labels ?? {}).some(isOwnLabel)

export const containerName = ({ Id, Name = Id }: Container): string => Name.replace(/^\//, '')

/** The container of `docker compose run`. It inherits the labels of its service, but runs another command. */
const isOneOff = ({ Config }: Container): boolean =>
  /^true$/i.test(Config?.Labels?.['com.docker.compose.oneoff'] ?? '')

/** Reads the services of a container. A service with a mistake is left out, and `faults` says what is wrong. */
export function readServices(
  container: Container,
  isStopping: boolean,
  settings: Settings,
): { readonly services: readonly ContainerService[]; readonly faults: readonly string[] } {
  const services: ContainerService[] = []
  const faults = new Set<string>()
  for (const group of groupsOf(container, (fault) => faults.add(fault))) {
    try {
      group.check('oneoff', /^(?:true|false)$/, 'must be true or false')
      if (isOneOff(container) && group.get('oneoff') !== 'true') continue
      services.push(readService(group, container, isStopping, settings))
    } catch (error) {
      faults.add((error as Error).message)
    }
  }
  return { services, faults: [...faults] }
}

/** Labels without a number are defaults for the services with one. They are a service themselves only with a name. */
function groupsOf({ Config }: Container, report: (fault: string) => void): LabelGroup[] {
  const plain = new LabelGroup('')
  const numbered = new Map<string, LabelGroup>()
  for (const given of readLabels(Config?.Labels ?? {}, report)) {
    const { label, number, field } = given
    // With another prefix, it may belong to somebody else. So it costs no service.
    if (!isKnown(field) && !label.startsWith(LABEL_PREFIX)) {
      report(`The label ${label} is ignored: ${NO_SUCH_LABEL}, each after "${LABEL_PREFIX}"`)
      continue
    }
    const group = number === '' ? plain : numbered.getOrInsertComputed(number, () => new LabelGroup(number))
    group.fields.set(field, given)
  }
  for (const { fields } of numbered.values()) {
    for (const [field, given] of plain.fields) if (field !== 'name') fields.getOrInsert(field, given)
  }
  return numbered.size === 0 || plain.get('name') !== undefined
    ? [plain, ...numbered.values()]
    : [...numbered.values()]
}

function readService(
  group: LabelGroup,
  container: Container,
  isStopping: boolean,
  settings: Settings,
): ContainerService {
  const metadata: [string, string][] = []
  for (const [field, { value }] of group.fields) {
    if (field.startsWith(METADATA_PREFIX)) metadata.push([field.slice(METADATA_PREFIX.length), value])
    else if (field === 'requirement')
      throw group.fault(field, 'a container has a version. Only its callers have a requirement')
    else if (!isKnown(field)) throw group.fault(field, NO_SUCH_LABEL)
  }
  group.check('scheme', /^[a-z][a-z\d+.-]*$/, 'must be a URL scheme, such as https')
  group.check('address', /^(?:ipv4|ipv6|published)$/, 'must be ipv4, ipv6 or published')
  group.check('routed', /^(?:true|false)$/, 'must be true or false')
  group.check('weight', /^\d+(?:\.\d+)?$/, 'must be a number, 0 or more')
  group.check('probe', /^(?:tcp|\/\S*)$/, 'must be tcp, or a path such as /healthz')
  const [name, version, port] = [group.need('name'), group.need('version'), group.need('port')]
  if (!/^[1-9]\d{0,4}$/.test(port) || Number(port) > 65_535)
    throw group.fault('port', 'must be a port, 1 to 65535')
  const owner = networkOwnerOf(container)
  if (owner !== undefined && Object.keys(container.NetworkSettings?.Networks ?? {}).length === 0) {
    const message = `It uses the network of the container ${owner.replace(/^([\da-f]{12})[\da-f]{52}$/, '$1')}, which has stopped or restarted. Start that one, and then restart this one`
    throw new RollcallError('ROLLCALL_DOCKER_LABEL', message)
  }
  const hostAndPort = addressOf(group, container, settings)
  const scheme = group.get('scheme')
  const gateway = group.get('routed') === 'true' ? undefined : localGatewayOf(container, hostOf(hostAndPort))
  const definition = defineService({
    name,
    version,
    address: scheme === undefined ? hostAndPort : `${scheme}://${hostAndPort}`,
    zone: group.get('zone'),
    weight: Number(group.get('weight') ?? 1),
    metadata: {
      ...Object.fromEntries(metadata),
      containerId: container.Id,
      containerName: containerName(container),
      ...(gateway !== undefined && { [BRIDGE_FIELD]: describeBridge(gateway) }),
    },
    ...stateOf(container, isStopping),
  })
  return { number: group.number, definition, probe: group.get('probe') }
}

function stateOf({ State }: Container, isStopping: boolean): Pick<ServiceDefinition, 'state' | 'reason'> {
  if (isStopping) return { state: 'draining', reason: 'stopping' }
  if (State?.Status === 'paused') return { state: 'unready', reason: 'paused' }
  if (State?.Health?.Status === 'unhealthy') return { state: 'unready', reason: 'unhealthy' }
  return { state: State?.Health?.Status === 'starting' ? 'starting' : 'ready', reason: undefined }
}

function addressOf(group: LabelGroup, container: Container, settings: Settings): string {
  if (isInHostNetwork(container)) return hostAddress(group, settings)
  return group.get('address') === 'published'
    ? publishedAddress(group, container, settings)
    : networkAddress(group, container, settings)
}

function hostAddress(group: LabelGroup, { publishedHost }: Settings): string {
  if (publishedHost !== undefined) return joinHostPort(publishedHost, group.need('port'))
  throw group.fault(
    'port',
    'the container is in the network host, so the registrar needs the option publishedHost',
  )
}

function publishedAddress(group: LabelGroup, container: Container, { publishedHost }: Settings): string {
  const binding = bestBinding(container, group.need('port'), publishedHost)
  if (binding === undefined) throw group.fault('port', 'this port is not published')
  const { host, port } = binding
  if (host === undefined)
    throw group.fault(
      'address',
      'the port is published on all addresses, so the registrar needs the option publishedHost',
    )
  return joinHostPort(host, port)
}

function networkAddress(group: LabelGroup, container: Container, settings: Settings): string {
  const networks = new Map(Object.entries(container.NetworkSettings?.Networks ?? {}))
  const [family, named] = [group.get('address'), group.get('network')]
  const hostIn = (network = ''): string => {
    const { IPAddress, GlobalIPv6Address } = networks.get(network) ?? {}
    const [ipv4, ipv6] = [IPAddress ?? '', GlobalIPv6Address ?? '']
    return family === 'ipv6' ? ipv6 : ipv4 || (family === 'ipv4' ? '' : ipv6)
  }
  const choice = named === undefined ? [settings.network, ...rankedNetworks(container)] : [named]
  const host = choice.map(hostIn).find((address) => address !== '')
  if (host !== undefined) return joinHostPort(host, group.need('port'))
  const names = [...networks.keys()].sort()
  const ingress = ingressOf(container)
  const except =
    ingress === undefined ? '' : ` but ${ingress}, which counts only if rollcall.network names it`
  const where = named === undefined ? `any network${except}` : `the network ${named}`
  throw new RollcallError(
    'ROLLCALL_DOCKER_LABEL',
    `It has no ${family ?? 'IP'} address in ${where}. Its networks: ${names.join(', ') || 'none'}`,
  )
}
