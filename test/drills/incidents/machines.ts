import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { appendFile, copyFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { monotonicNow } from '../../processes/child-protocol.ts'
import { until } from '../../processes/fleet.ts'
import type { Machine } from '../cluster.ts'
import type { Incident } from '../incident.ts'
import { ALL_READY } from './outputs.ts'

const DISK_BYTES = 64 * 1024
/** A node is flapping after this many crashes. By default it needs 6, and each start costs a second of CPU time. */
export const CRASHES = 3

/** A server restarts with a damaged identity file, and with a secret of the past. */
export async function secretOrIdentity(incident: Incident): Promise<void> {
  const { cluster } = incident
  const { client, ops, servers } = cluster
  const [, , lost] = servers
  const { id } = lost
  const backup = join(lost.folder, 'backup')
  Object.assign(incident.variables, {
    IDENTITY_FILE: lost.path('identity'),
    IDENTITY_BACKUP: backup,
    SECRET_FILE: lost.path('secret'),
    CURRENT_SECRET: ops.path('secret'),
  })
  await copyFile(lost.path('identity'), backup)
  await writeFile(lost.path('identity'), 'damaged')
  await writeFile(lost.path('secret'), 'the secret of last year')
  incident.begin()
  await assert.rejects(cluster.restart(lost), /ROLLCALL_IDENTITY_FILE/)
  await incident.evidence(client, 'service_down', lost)
  await incident.traceOut(lost, 'removed')

  await incident.notice({ shows: [/billing-3 .* down/] })
  await incident.restart('What to do', [lost])
  await incident.look('What to do', { on: lost, shows: [/other-secret/] })
  await client.finds(servers.slice(0, 2))
  await incident.restart('What to do', [lost])
  await client.finds(servers)
  await incident.restored()
  assert.equal(lost.id, id)
  await replaceSecret(incident, lost)
  await incident.confirm({ shows: [...ALL_READY, new RegExp(id)], hides: [/"status":"down"/] })
}

/** Gives all nodes a new secret while they run. A restarted one has only the new secret, so it shows that the others accept it. */
async function replaceSecret(incident: Incident, restarted: Machine): Promise<void> {
  const { cluster } = incident
  const file = join(cluster.folder, 'new-secret')
  await writeFile(file, 'the secret of next year')
  await incident.actOnEach('What to do', (on) => ({ NEW_SECRET: file, SECRET_FILE: on.path('secret') }))
  await cluster.restart(restarted)
  await cluster.settle()
}

/**
 * Lets a log grow until it has the whole disk, also the space of the state file. One write is not enough: the probe may hold
 * a page at that moment, and would then use that page for ever.
 */
function fillDisk(log: string, stateFile: string): Promise<void> {
  return until(
    async () => {
      await rm(stateFile, { force: true })
      await assert.rejects(appendFile(log, Buffer.alloc(2 * DISK_BYTES)), /ENOSPC/)
      return (await stat(log)).size === DISK_BYTES
    },
    { what: 'the log has the whole disk' },
  )
}

/** A log fills the disk that has the state file and the data of a server. */
export async function diskFull(incident: Incident): Promise<void> {
  const { client, servers } = incident.cluster
  const [, , full] = servers
  const [data, log] = [full.path('data'), join(full.path('data'), 'billing.log')]
  Object.assign(incident.variables, { DATA: data, LOG_FILE: log })
  const unmount = (): void => void execFileSync('umount', ['--lazy', data])
  await full.child.kill()
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_BYTES},mode=700`, 'tmpfs', data])
  process.once('exit', unmount)
  try {
    await incident.cluster.restart(full)
    await client.sees('call_served', full, monotonicNow())
    incident.begin()
    await fillDisk(log, join(data, 'state'))
    await incident.evidence(full, 'probe_failed')
    await incident.traceOut(full, 'listed')
    // A node saves its peers only when they change. A restart without a state file forces that, and the node must still join.
    await incident.cluster.restart(full)

    await incident.notice({ metricOn: full, shows: [/billing-3 .* (?:unready|starting)/, /billing-3 .* up/] })
    await incident.act('What to do', { on: full, shows: [/100%/, /billing\.log/] })
    await incident.act('What to do', { on: full })
    await client.finds(servers)
    await incident.restored()
    await incident.confirm({ shows: ALL_READY })
  } finally {
    process.off('exit', unmount)
    unmount()
  }
}

/** A server crashes each time that it has come up. */
export async function flappingNode(incident: Incident): Promise<void> {
  const { cluster } = incident
  const { client, ops, servers } = cluster
  const [, , crashing] = servers
  incident.variables['NODE'] = crashing.name
  incident.begin()
  for (let crash = 0; crash < CRASHES; crash++) {
    const at = monotonicNow()
    await cluster.restart(crashing)
    for (const observer of [ops, client]) await observer.sees('service_up', crashing, at)
  }
  await incident.evidence(client, 'flapping', crashing)

  await incident.notice({ shows: [/refused|replaced/] })
  await incident.act('What to do')
  await client.finds(servers.slice(0, 2))
  await incident.restored()
  await incident.traceOut(crashing, 'listed')
  await incident.restart('What to do', [crashing])
  await incident.release('What to do')
  await incident.confirm({ shows: ALL_READY, findingLasts: true })
}

/** A server gets its CPU only for moments. */
export async function overload(incident: Incident): Promise<void> {
  const { client, servers } = incident.cluster
  const [, , slow] = servers
  incident.variables['NODE'] = slow.name
  incident.begin()
  await slow.child.ask('block', 2_500)
  await incident.evidence(client, 'call_retried')

  await incident.notice({ metricOn: slow, shows: [/billing-3/] })
  await incident.act('What to do')
  await client.finds(servers.slice(0, 2))
  await incident.restored()
  await incident.traceOut(slow, 'listed')
  await slow.child.ask('block', 0)
  await incident.release('What to do')
  await incident.confirm({ shows: ALL_READY })
}
