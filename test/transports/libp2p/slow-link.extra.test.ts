import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Monitor } from '../../../src/index.ts'
import { linkTo } from '../../support/slow-link.ts'
import { portOf, startRegistry } from './dialling/started-registries.ts'
import { endpointOf } from '../../../src/transports/libp2p/addresses.ts'
import { createDefault, Recorder, until } from './harness.ts'
import { internalsOf } from '../../../src/tracker/internals.ts'

/** Nothing listens there, so the nodes find no way around the link. */
const advertise = '127.0.0.1:1'

test('a state crosses 256 kbit/s with a round trip of 300 ms once, although each message takes longer than syncTimeoutMs', async () => {
  const options = { syncTimeoutMs: 1_900 }
  const a = await startRegistry(options)
  using monitor = new Monitor()
  for (let n = 0; n < 200; n++)
    a.tracker.track(monitor, 'room', `${n}`, { about: randomBytes(500).toString('hex') })
  a.tracker.flush()
  const link = await linkTo(portOf(a), 32, 300)
  const b = await startRegistry({ ...options, advertise, join: link.address })
  await vi.waitFor(() => expect(b.tracker.count('room')).toBe(200), 40_000)
  expect(link.down.bytes / 200_000).toBeGreaterThan(1)
  expect(link.down.bytes / 200_000).toBeLessThan(1.5)
}, 60_000)

test('after the wall clock jumped by a night, a new connection carries gossip', async () => {
  // Without a repair by the watchdog, or at the end of the grace period.
  const options = { flush: 'eager', watchdogPeriodMs: 600_000, memberGraceMs: 600_000 } as const
  const a = await startRegistry(options)
  const link = await linkTo(portOf(a), Infinity, 0)
  const b = await startRegistry({ ...options, join: link.address, joinTimeoutMs: 20_000 })
  const { now } = Date
  const jumped = vi.spyOn(Date, 'now').mockImplementation(() => now() + 7 * 3_600_000)
  onTestFinished(() => jumped.mockRestore())
  link.reset()
  b.register({ name: 'Late', version: '1.0.0' })
  await until('the service arrives', () => a.lookup('Late').ok)
  expect(internalsOf(a.tracker).nodeInfo(b.tracker.id)?.status).toBe('up')
})

test('a link of 256 kbit/s holds a few seconds of gossip, and the lists agree after the writes', async () => {
  const a = await startRegistry({ flush: 'eager' })
  const link = await linkTo(portOf(a), 32, 0)
  const b = await startRegistry({ advertise, join: link.address, joinTimeoutMs: 20_000 })
  using monitor = new Monitor()
  a.tracker.track(monitor, 'room', 'user', { round: -1 })
  await until('the entry has arrived', () => b.tracker.count('room') === 1)
  let heldMs = 0
  for (let round = 0; round < 100; round++) {
    a.tracker.update(monitor, 'room', 'user', { round, about: randomBytes(5_000).toString('hex') })
    await sleep(50)
    heldMs = Math.max(heldMs, link.down.freeAt - performance.now())
  }
  expect(heldMs).toBeLessThan(3_000)
  await vi.waitFor(() => expect(b.tracker.list('room')[0]?.meta).toMatchObject({ round: 99 }), 30_000)
}, 60_000)

test('a dial may take longer than the 6 s that libp2p allows by default', async () => {
  const [seed, { transport, node }] = [
    (await createDefault()).transport,
    await createDefault({ dialTimeoutMs: 20_000 }),
  ]
  for (const each of [seed, transport]) {
    onTestFinished(() => each.stop())
    await each.start(new Recorder())
  }
  const relay = createServer((socket) => {
    socket.on('error', () => undefined)
    setTimeout(
      () => socket.pipe(connect(endpointOf(seed.addresses()[0]!)!).on('error', () => undefined)).pipe(socket),
      6_500,
    )
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void relay.close())
  await once(relay, 'listening')
  const dial = vi.spyOn(node, 'dial')
  transport.learn(seed.id, [`/ip4/127.0.0.1/tcp/${(relay.address() as AddressInfo).port}`])
  await until('they are neighbours', () => transport.neighbours().length === 1)
  expect(dial).toHaveBeenCalledOnce()
})
