import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import type { CreateRegistryOptions } from '../../../src/node/create-options.ts'
import { createRegistry } from '../../../src/node/create.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import { libp2pTransport } from '../../../src/transports/libp2p/index.ts'
import { encodeState } from '../../../src/transports/libp2p/storage/state-file.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { freePort } from '../../support/free-port.ts'
import { waitedForCpuMs } from '../../processes/child-protocol.ts'
import { Recorder, delay, until } from './harness.ts'
import { fakePeers } from './storage/state-peers.ts'
import { stayOffline } from './offline.ts'

stayOffline()

const cleanups: (() => Promise<unknown>)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

async function open(options: CreateRegistryOptions = {}): Promise<Registry> {
  const registry = await createRegistry({ cluster: CLUSTER, probePeriodMs: 100, ...options })
  cleanups.push(() => registry.close())
  return registry
}

/** A loopback address that refuses connections. */
const deadAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`

test('two nodes show heads, neighbours, probes and syncs', async () => {
  const waitedMs = waitedForCpuMs()
  const a = await open({ name: 'a', flush: 'eager' })
  // The first beats of a node contain all its entries only if it has at most 16. So b needs a sync.
  for (let n = 0; n < 20; n++) a.register({ name: `old${n}`, version: '1.0.0' })
  const b = await open({ name: 'b', flush: 'eager', join: a.addresses })
  const statusOf = (node: Registry, other: Registry) =>
    node.diagnostics().nodes.find(({ id }) => id === other.tracker.id)
  await until(
    'the nodes are connected',
    () => statusOf(a, b)?.status === 'up' && statusOf(b, a)?.status === 'up',
  )
  a.register({ name: 's', version: '1.0.0' })
  const { incarnation, version } = a.diagnostics().self
  await until('b has the entry', () => statusOf(b, a)?.head?.version === version)
  expect(statusOf(b, a)).toMatchObject({
    name: 'a',
    head: { incarnation, version },
    behind: false,
    neighbour: true,
  })
  // The report came with the sync that started when the nodes connected, or with a later one.
  expect(statusOf(b, a)?.peerReport).not.toBeNull()
  const probes = () => [statusOf(a, b)!.probes!, statusOf(b, a)!.probes!]
  await until('probes are answered', () => probes().some(({ roundTripMs }) => roundTripMs !== null))
  await until(
    'more than five probes were sent',
    () => probes().reduce((sum, { asked }) => sum + asked, 0) > 5,
  )
  // Both nodes run in this process. No probe is answered while it waits for a CPU.
  const limitMs = 1_000 + waitedForCpuMs() - waitedMs
  for (const { roundTripMs } of probes()) if (roundTripMs !== null) expect(roundTripMs).toBeLessThan(limitMs)
  const syncs = (): readonly [cause: string, { readonly begun: number; readonly frames: number }][] =>
    [a, b].flatMap((node) => Object.entries(node.diagnostics().syncs))
  const begun = (isIncoming: boolean): number =>
    syncs().reduce((sum, [cause, each]) => sum + ((cause === 'incoming') === isIncoming ? each.begun : 0), 0)
  await until('each sync that one node began has reached the other', () => begun(true) === begun(false))
  expect(begun(true)).toBeGreaterThan(0)
  expect(syncs().some(([, { frames }]) => frames > 0)).toBe(true)
  expect(a.diagnostics()).toMatchObject({ dials: [], rejected: {}, syncFailures: [], closed: false })
  expect(a.diagnostics().lateTicks.worstMs).toBeGreaterThanOrEqual(a.diagnostics().lateTicks.lastMs)
})

test('a dead seed and a dead saved peer are listed with their back-off until they answer', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-'))
  cleanups.push(() => rm(folder, { recursive: true }))
  const stateFile = join(folder, 'state')
  const [saved] = await fakePeers(1)
  await writeFile(stateFile, encodeState(CLUSTER, [saved!]))
  const seed = await deadAddress()
  const node = await open({ join: seed, stateFile, maxBackoffMs: 2_000 })
  const dialOf = (where: string) => node.diagnostics().dials.find((each) => each.where === where)
  await until('both were dialled', () =>
    [seed, saved!.id].every((where) => (dialOf(where)?.failures ?? 0) >= 2),
  )
  expect(node.diagnostics().dials).toHaveLength(2)
  for (const where of [seed, saved!.id]) {
    expect(dialOf(where)!.lastFailure).toMatch(/^unreachable: .*ECONNREFUSED/)
    expect(dialOf(where)!.nextInMs ?? 0).toBeLessThanOrEqual(2_000)
  }
  const failures = dialOf(seed)!.failures
  await until('the seed is dialled again', () => dialOf(seed)!.failures > failures)
  await open({ listen: seed })
  await until('the seed is no longer listed', () => dialOf(seed) === undefined)
})

test('a known node that died is listed with its failed dials', async () => {
  const a = await open({ maxBackoffMs: 1_000 })
  const transport = await libp2pTransport({ cluster: CLUSTER, join: a.addresses })
  const b = await createRegistry({ transport, name: 'b' })
  await until('the nodes are connected', () => a.diagnostics().nodes.some(({ status }) => status === 'up'))
  const { id } = b.tracker
  // Like kill -9: the registry of b cannot send that it leaves.
  await transport.stop()
  await until('the dead node is listed', () =>
    a.diagnostics().dials.some(({ where, failures }) => where === id && failures >= 2),
  )
  expect(a.diagnostics().nodes).toMatchObject([
    { id, status: 'down', reason: 'refused', neighbour: false, probes: null },
  ])
  await b.close()
})

test('invalid frames from a peer are counted by error code', async () => {
  const a = await open()
  const transport = await libp2pTransport({ cluster: CLUSTER, join: a.addresses })
  cleanups.push(() => transport.stop())
  await transport.start(new Recorder())
  const { id } = a.tracker
  await until('the nodes are connected', () => transport.neighbours().includes(id))
  const never = new AbortController().signal
  for (let n = 1; n <= 2; n++) {
    const channel = await transport.open(id, 'sync', never)
    await channel.send(Uint8Array.of(0xff))
    await until('the invalid frame is counted', () => a.diagnostics().rejected.ROLLCALL_FRAME_INVALID === n)
    channel.abort(new Error('the test is over'))
  }
  await until('gossip is counted as well', async () => {
    await transport.publish(Uint8Array.of(0xff))
    await delay(50)
    return (a.diagnostics().rejected.ROLLCALL_FRAME_INVALID ?? 0) > 2
  })
})

test('a listener that is added after createRegistry receives the problems of the start', async () => {
  const registry = await open({ join: '192.0.2.1:7400' })
  const codes: string[] = []
  registry.tracker.on('problem', ({ error }) => codes.push(error.code))
  await until('the first problem is reported', () => codes.length > 0)
  expect(codes[0]).toBe('ROLLCALL_LOOPBACK_ONLY')
})
