import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { freePort } from '../../../support/free-port.ts'
import { crash, createDefault, createBorrowed, Recorder, until } from '../harness.ts'
import { portOf, startRegistry, untilOneCluster } from './started-registries.ts'

test('a crashed node causes no warning about dials, and is no longer dialled when another has its address', async () => {
  const warnings: string[] = []
  const observer = await startRegistry({}, warnings)
  const { transport, node } = await createDefault({ join: observer.addresses })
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
  const { transport } = await createDefault({ dialTimeoutMs: 400 })
  const { id } = (await createDefault()).transport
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

describe.each([
  ['the default node', createDefault],
  ['a node of the caller', createBorrowed],
])('%s dials a node, and another one answers', (_, create) => {
  async function dialOther(cluster: string) {
    const [{ transport }, other] = [await create({ cluster }), (await createDefault({ cluster })).transport]
    const [events, { id }] = [new Recorder(), (await createDefault()).transport]
    for (const each of [transport, other]) onTestFinished(() => each.stop())
    await Promise.all([transport.start(events), other.start(new Recorder())])
    transport.learn(id, other.addresses())
    await until('the dialled node is reported as replaced', () => events.deaths.includes(id))
    return { transport, other }
  }

  test('in a cluster with a name, they become neighbours', async () => {
    const { transport, other } = await dialOther(CLUSTER)
    await until('they are neighbours', () => transport.neighbours().includes(other.id))
  })

  test('with the default name and without a secret, they stay apart', async () => {
    const { transport, other } = await dialOther('rollcall')
    await until('it has dialled again', () => transport.dials!()[0]!.failures > 1)
    expect(transport.dials!()[0]?.lastFailure).toBe(`other-identity: node ${other.id} answered`)
    expect([transport.neighbours(), other.neighbours()]).toEqual([[], []])
  })
})
