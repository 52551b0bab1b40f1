import assert from 'node:assert/strict'
import { monotonicNow } from '../../processes/child-protocol.ts'
import { until } from '../../processes/fleet.ts'
import type { Incident } from '../incident.ts'
import { NO_LEVER } from './outputs.ts'

/** The signs of a silent node. A busy observer waits longer with its suspicion, so the node may be down first. */
const SILENCE = ['suspected', 'service_down'] as const

/** The link between the zones fails. */
export async function zoneUnreachable(incident: Incident): Promise<void> {
  const { cluster } = incident
  const { client, servers } = cluster
  const [near, far] = servers
  incident.variables['ZONE'] = far.zone
  incident.begin()
  await cluster.splitZones()
  await incident.evidence(client, SILENCE, far)
  await client.finds([near])
  await incident.restored()
  await incident.traceOut(far, 'removed')

  await incident.notice({ on: far })
  await incident.look('How it shows', {
    shows: [/billing-2 .* down \(silent\)/, /billing-3 .* down \(silent\)/, /billing-1 .* ready/],
  })
  await incident.act('What to do')
  await cluster.lab.heal()
  await cluster.settle()
  await incident.look('What to do', { shows: [/billing-2 .* up/, /billing-3 .* up/] })
  assert.deepEqual([...(await incident.served())], [near.name], 'the lever keeps calls away from the zone')
  await incident.release('What to do')
  await client.sees('call_served', far, monotonicNow())
  await incident.confirm({ shows: [NO_LEVER], hides: [/down \(/] })
}

/** The zones are apart until each node has purged the other side. Meanwhile, both sides change. */
export async function splitBrain(incident: Incident): Promise<void> {
  const { cluster } = incident
  const { client, machines, servers } = cluster
  const [near, far, growing] = servers
  incident.variables['OTHER_SIDE'] = far.url
  await near.child.ask('registerMany', 'Old', 3)
  await until(async () => (await far.child.ask('count', 'Old')) === 3, { what: 'the other side has Old' })
  incident.begin()
  await cluster.splitZones()
  await incident.evidence(client, SILENCE, far)
  for (const machine of machines) {
    const others = machines.filter(({ zone }) => zone !== machine.zone)
    for (const other of others) await machine.sees('node_purged', other, incident.faultAt)
  }
  await incident.traceOut(far, 'removed')
  // The other side last saw `Old` registered. It must not bring it back.
  await near.child.ask('unregister', 'Old')
  await growing.child.ask('registerMany', 'New', 3)

  await incident.notice({ shows: [/billing-1/], hides: [/billing-2/] })
  await incident.look('How it shows', { on: far, shows: [/billing-3/], hides: [/billing-1/] })
  await incident.look('What to do', { shows: [NO_LEVER, /billing-1/], hides: [/New/] })
  const healedAt = monotonicNow()
  await cluster.lab.heal()
  await cluster.settle()
  await incident.restored()
  await incident.confirm({
    shows: [/both sides agree/],
    hides: [/heads-differ|zones-disagree|node-isolated/],
  })
  for (const { name, child } of machines) {
    assert.deepEqual([await child.ask('count', 'Old'), await child.ask('count', 'New')], [0, 3], name)
  }
  await client.sees('call_served', far, healedAt)
}
