import type { Incident } from '../incident.ts'

/** A member hangs while another node publishes more than it may hold for it. */
export async function lostMessages(incident: Incident): Promise<void> {
  const { cluster } = incident
  const { ops, client, servers } = cluster
  const [, , stuck] = servers
  for (const { child } of [...servers, ops]) await child.ask('joinPubSub')
  incident.begin()
  stuck.child.signal('SIGSTOP')
  await ops.child.ask('publish', true)
  await incident.evidence(client, 'suspected', stuck)

  await incident.notice({
    shows: [/pubsub-behind: billing-3/, /^chat +billing-3 .* behind/m, /ops-1 dropped \d+ .* for billing-3/],
  })
  await stuck.child.kill()
  await client.sees('service_down', stuck, incident.faultAt)
  await incident.traceOut(stuck, 'removed')
  await incident.restart('What to do', [stuck])
  await stuck.child.ask('joinPubSub')
  await incident.restored()
  await incident.confirm({
    shows: [/^chat +billing-3/m],
    hides: [/pubsub-behind|behind$/m],
    findingLasts: true,
  })
  await ops.child.ask('publish', false)
}
