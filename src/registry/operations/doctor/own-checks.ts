import { describeSeed, FIRST_SYNC_ADVICE } from '../../../tracker/log/join-progress.ts'
import { instanceId, type ServiceEntry } from '../../definition/instance.ts'
import { LOCAL_ADDRESS_ADVICE } from '../../definition/local-addresses.ts'
import { groupBy, type Check, type Look } from './look.ts'
import { LOST_ADDRESS_ADVICE } from '../../observers/lost-addresses.ts'
import { nameOf, namesOf, short } from '../../observers/words.ts'

const alone: Check = (earlier, { own, views: [self] }) => {
  if (own === undefined || self === undefined) return []
  if (own.fruitlessSeeds.length === 0 || earlier.own?.fruitlessSeeds.length === 0) return []
  return [
    {
      code: 'node-alone',
      // If all seeds lead to this node, it may be the only one that runs.
      severity: own.hasFailingDials ? 'warning' : 'info',
      summary: `${nameOf(self)} was told to join a cluster, but knows no other node`,
      evidence: own.fruitlessSeeds.map(describeSeed),
      cause:
        'No other node runs, or the option join does not lead to one. Lookups find only its own services.',
      advice: 'Check the option join, the option listen of the other nodes, and the firewall between them.',
      nodes: [self.id],
      ...(own.unfinishedSync !== undefined && {
        severity: 'warning',
        evidence: [own.unfinishedSync],
        cause: 'The entries of the cluster have not arrived yet. Lookups find only its own services.',
        advice: `${FIRST_SYNC_ADVICE}.`,
      }),
    },
  ]
}

const describeAddress = (look: Look, { node, meta }: ServiceEntry): string =>
  `${look.nameOf(node)} registered ${short(meta.address ?? '')}`

const localInstance: Check = (earlier, later) => {
  const before = new Set(earlier.own?.localInstances.map(instanceId))
  const { localInstances = [], nodesElsewhere = [] } = later.own ?? {}
  const lasting = localInstances.filter((entry) => before.has(instanceId(entry)))
  return groupBy(lasting, ({ key }) => key).map(([service, entries]) => ({
    code: 'address-local',
    severity: 'warning',
    summary: `${short(service)} has an address that callers on other hosts cannot use`,
    evidence: [
      `not on the host of ${later.nameOf(later.views[0]?.id ?? '')}: ${namesOf(nodesElsewhere)}`,
      ...entries.map((entry) => describeAddress(later, entry)),
    ],
    cause:
      'It has a loopback or wildcard address. Lookups skip it on a host that is clearly another one. Elsewhere, a call may fail or reach a wrong server.',
    advice: `${LOCAL_ADDRESS_ADVICE}.`,
    nodes: [...new Set(entries.map(({ node }) => node))],
    service,
  }))
}

const strandedInstance: Check = (earlier, later) => {
  const before = new Set(earlier.own?.strandedInstances.map(instanceId))
  const lasting = (later.own?.strandedInstances ?? []).filter((entry) => before.has(instanceId(entry)))
  return groupBy(lasting, ({ key }) => key).map(([service, entries]) => ({
    code: 'address-unreachable',
    severity: 'warning',
    summary: `${short(service)} has an address that its host no longer has`,
    evidence: entries.map((entry) => describeAddress(later, entry)),
    cause: 'The host had this IP address, and lost it. A call fails or reaches another machine.',
    advice: `${LOST_ADDRESS_ADVICE.instance}.`,
    nodes: [...new Set(entries.map(({ node }) => node))],
    service,
  }))
}

const strandedNode: Check = (earlier, { own, views: [self] }) => {
  const hosts = own?.lostHosts.filter((host) => earlier.own?.lostHosts.includes(host) === true) ?? []
  if (self === undefined || hosts.length === 0) return []
  return [
    {
      code: 'address-unreachable',
      severity: 'warning',
      summary: `${nameOf(self)} advertises an address that its host no longer has`,
      evidence: hosts.map((host) => `no interface has ${host} any more`),
      cause: 'The option listen or advertise names an IP address that the host has lost.',
      advice: `${LOST_ADDRESS_ADVICE.node}.`,
      nodes: [self.id],
    },
  ]
}

/** Checks of what only the asking node knows. */
export const OWN_CHECKS: readonly Check[] = [alone, localInstance, strandedInstance, strandedNode]
