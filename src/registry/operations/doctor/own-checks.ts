import { describeSeed } from '../../../tracker/log/alone-warning.ts'
import { instanceId } from '../../definition/instance.ts'
import { LOCAL_ADDRESS_ADVICE } from '../../definition/local-addresses.ts'
import { groupBy, type Check } from './look.ts'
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
    },
  ]
}

const localInstance: Check = (earlier, later) => {
  const before = new Set(earlier.own?.localInstances.map(instanceId))
  const { localInstances = [], nodesElsewhere = [] } = later.own ?? {}
  const lasting = localInstances.filter((entry) => before.has(instanceId(entry)))
  const named = (id: string): string => nameOf(later.viewOf(id) ?? { id, name: '' })
  return groupBy(lasting, ({ key }) => key).map(([service, entries]) => ({
    code: 'address-local',
    severity: 'warning',
    summary: `${short(service)} has an address that leads each caller to its own host`,
    evidence: [
      `not on the host of ${named(later.views[0]?.id ?? '')}: ${namesOf(nodesElsewhere)}`,
      ...entries.map(({ node, meta }) => `${named(node)} registered ${short(meta.address ?? '')}`),
    ],
    cause: 'It has a loopback or wildcard address. On another host, a call fails or reaches a wrong server.',
    advice: `${LOCAL_ADDRESS_ADVICE}.`,
    nodes: [...new Set(entries.map(({ node }) => node))],
    service,
  }))
}

/** Checks of what only the asking node knows. */
export const OWN_CHECKS: readonly Check[] = [alone, localInstance]
