import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { freePort } from '../../../support/free-port.ts'
import { crash, createV2, Recorder, until } from '../harness.ts'
import { portOf, startRegistry, untilOneCluster } from './started-registries.ts'

test('a crashed node causes no warning about dials, and is no longer dialled when another has its address', async () => {
  const warnings: string[] = []
  const observer = await startRegistry({}, warnings)
  const { transport, node } = await createV2({ join: observer.addresses })
  const victim = await startRegistry({ transport })
  await untilOneCluster([observer, victim])
  const listen = `127.0.0.1:${portOf(victim)}`
  const failures = () => observer.diagnostics().dials.find(({ where }) => where === transport.id)?.failures

  await crash(node)
  await until('the observer has dialled it twice', () => (failures() ?? 0) >= 2)
  const next = await startRegistry({ listen, join: observer.addresses })
  await untilOneCluster([observer, next])
  await until('the observer has given it up', () => failures() === undefined)
  // The crash may cut a sync short, which has a warning of its own.
  expect(warnings.filter((line) => line.includes('cannot connect'))).toEqual([])
})

/** Starts a transport that has learned of a node at this port. */
async function dialling(port: number) {
  const { transport } = await createV2({ dialTimeoutMs: 400 })
  const { id } = (await createV2()).transport
  const events = new Recorder()
  onTestFinished(() => transport.stop())
  await transport.start(events)
  transport.learn(id, [`/ip4/127.0.0.1/tcp/${port}`])
  return { transport, id, events }
}

test('a node that leaves during a dial is not reported', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const { transport, id, events } = await dialling((server.address() as AddressInfo).port)
  const [socket] = (await once(server, 'connection')) as [Socket]
  transport.forget(id)
  await new Promise((resolve) => socket.on('error', resolve).on('close', resolve).resume())
  expect(events.problems).toEqual([])
})

test('a node that refuses is reported at the second dial, and again after it was learned anew', async () => {
  const port = await freePort()
  const { transport, id, events } = await dialling(port)
  const failuresAtReports: number[] = []
  const report = events.problem.bind(events)
  events.problem = (...problem) => {
    failuresAtReports.push(transport.dials!()[0]?.failures ?? 0)
    report(...problem)
  }
  await until('it is reported as dead', () => events.problems.length > 0 && events.deaths.includes(id))
  // The goodbye of a node may still be on its way at the first dial.
  expect(failuresAtReports).toEqual([1])
  transport.learn(id, [`/ip4/127.0.0.1/tcp/${port}`])
  await until('it is reported again', () => events.problems.length === 2)
})
