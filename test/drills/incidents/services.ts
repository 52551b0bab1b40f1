import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { mkdir, rm } from 'node:fs/promises'
import { monotonicNow } from '../../processes/child-protocol.ts'
import type { Incident } from '../incident.ts'
import { SERVICE } from '../trace.ts'
import { ALL_READY, NO_LEVER } from './outputs.ts'

/** No readiness probe can write its file, but all servers answer. */
export async function probesFailing(incident: Incident): Promise<void> {
  const { client, servers } = incident.cluster
  const [first] = servers
  incident.variables['ADDRESS'] = first.address
  const folders = servers.map((server) => server.path('data'))
  incident.begin()
  for (const folder of folders) await rm(folder, { recursive: true, maxRetries: 10 })
  await incident.evidence(first, 'probe_failed')
  await client.finds([])
  await incident.traceOut(first, 'listed')

  await incident.notice({ shows: [/billing-1 is unready/] })
  await incident.act('What to do', { shows: [/^ok/] })
  await client.sees('call_failed', undefined, monotonicNow())
  await incident.act('What to do')
  await incident.restored()
  await client.finds(servers)
  await first.sees('probe_failed', undefined, monotonicNow())
  for (const folder of folders) await mkdir(folder, { recursive: true })
  await incident.release('What to do')
  await incident.confirm({ shows: [...ALL_READY, NO_LEVER] })
}

/** All processes remove their registrations, and keep running. */
export async function zeroEndpoints(incident: Incident): Promise<void> {
  const { client, servers } = incident.cluster
  const [added, ...others] = servers
  Object.assign(incident.variables, { ADDRESS: added.address, VERSION: '1.0.0' })
  incident.begin()
  for (const { child } of servers) await child.ask('unregister', SERVICE)
  await incident.evidence(added, 'service_down', added)
  await client.finds([])
  await incident.traceOut(added, 'removed')

  await incident.notice({ shows: [/unregistered/] })
  await client.sees('call_failed', undefined, monotonicNow())
  await incident.act('What to do')
  await incident.restored()
  const restoredAt = monotonicNow()
  await incident.restart('What to do', others)
  for (const other of others) await client.sees('call_served', other, restoredAt)
  await incident.release('What to do')
  await client.finds(others)
  await incident.cluster.restart(added)
  await incident.confirm({ shows: [...ALL_READY, NO_LEVER] })
}

/** A server gets SIGTERM while it has a request that never ends. */
export async function drainingStuck(incident: Incident): Promise<void> {
  const { cluster } = incident
  const { client, servers } = cluster
  const [, stuck] = servers
  Object.assign(incident.variables, { PORT: new URL(stuck.address).port, PID: String(stuck.child.pid) })
  await client.child.ask('hold', stuck.address)
  incident.begin()
  stuck.child.signal('SIGTERM')
  await incident.evidence(stuck, 'service_changed', stuck)

  await incident.notice({ shows: [/billing-2 .* draining/] })
  await incident.look('What to do', { shows: [/billing-[13] .* ready/] })
  await incident.act('What to do', { on: stuck, shows: [new RegExp(`${client.ip}:`)] })
  // The drain must still run when its `settleMs` has passed.
  await setTimeout(1_500)
  assert.equal(stuck.child.end, undefined, 'the drain is stuck')
  await incident.act('What to do', { on: stuck })
  await client.sees('service_down', stuck, incident.faultAt)
  await incident.traceOut(stuck, 'removed')
  await incident.restart('What to do', [stuck])
  await client.finds(servers)
  await incident.restored()
  await incident.confirm({ shows: ALL_READY, hides: [/draining/] })
  assert.equal((await cluster.calls(incident.faultAt)).failed, 0, 'calls failed')
}

/** One server gets a version that answers with errors. Later, another one gets metadata with which it does so. */
export async function badRollout(incident: Incident): Promise<void> {
  const { cluster } = incident
  const { client, servers } = cluster
  const [good, misconfigured, upgraded] = servers
  Object.assign(incident.variables, { VERSION: '1.1.0', NODE: misconfigured.name })
  incident.begin()
  await cluster.restart(upgraded, { version: '1.1.0', isBroken: true })
  await incident.evidence(client, 'call_failed', upgraded)

  await incident.notice({ shows: [/^yes .*1\.1\.0 on billing-3/m] })
  await incident.act('What to do')
  await incident.restored()
  await client.finds([good, misconfigured])
  await incident.traceOut(upgraded, 'listed')
  await incident.restart('What to do', [upgraded])
  await client.finds(servers)
  await incident.release('What to do')

  await misconfigured.child.ask('breakMetadata')
  await client.sees('call_failed', misconfigured, incident.faultAt)
  await incident.look('What to do', { shows: [/"schema":2/] })
  await incident.act('What to do')
  await client.finds([good, upgraded])
  await incident.restored()
  await incident.restart('What to do', [misconfigured])
  await incident.release('What to do')
  await incident.confirm({ shows: [...ALL_READY, NO_LEVER], hides: [/1\.1\.0/] })
}
