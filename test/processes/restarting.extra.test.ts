import { expect, test } from 'vitest'
import { freePort } from '../support/free-port.ts'
import {
  allSee,
  cluster,
  stackOf,
  MIXED,
  register,
  open,
  wait,
  PERIOD_MS,
  pathTo,
  prepare,
  print,
  start,
  startProcess,
  serviceEvents,
  useProcesses,
  type Member,
} from './cluster.ts'
import type { Setup } from './node.ts'

useProcesses()

const RESTARTS = 10

const freeAddress = async (): Promise<string> => `/ip4/127.0.0.1/tcp/${await freePort()}`

/** Starts the next process of the service. The process was prepared, so this takes only some ms. */
async function startNext(setup: Setup): Promise<Member> {
  const member = await open(startProcess(), setup)
  prepare(1)
  await register(member, 'restarted')
  return member
}

/** Waits until each observer has seen this many events of the service. */
async function waitForEvents(observers: readonly Member[], times: number): Promise<void> {
  for (const observer of observers) {
    await observer.child.waitFor('service_up', () => serviceEvents(observer, 'restarted').length >= times)
  }
}

test('a node killed and restarted ten times with one identity always comes up again', async () => {
  const observers = await cluster(2, MIXED)
  const [join, listen] = [[observers[0]!.address], await freeAddress()]
  // Each restart uses the other kind of node.
  const setup = (round: number): Setup => ({
    stack: stackOf(MIXED, round),
    name: 'restarted',
    join,
    listen,
    identityFile: pathTo('identity'),
  })
  let victim = await startNext(setup(0))
  await allSee(observers, 'restarted', [victim])
  const { id } = victim
  const gaps: number[] = []
  for (let round = 1; round <= RESTARTS; round++) {
    const at = await victim.child.kill()
    victim = await startNext(setup(round))
    expect(victim.id).toBe(id)
    await waitForEvents(observers, 2 * round + 1)
    for (const observer of observers) gaps.push(serviceEvents(observer, 'restarted').at(-1)!.at - at)
    expect(victim.child.find('error')).toBeUndefined()
  }
  print(`times from a kill until the next process is seen`, gaps)
  await allSee([...observers, victim], 'restarted', [victim])
  await wait(3 * PERIOD_MS)
  expect(await victim.child.ask('closed')).toBe(false)
  // Each time, the old instance goes down before the new one comes up.
  const expected = Array.from({ length: 2 * RESTARTS + 1 }, (_, index) =>
    index % 2 === 0 ? 'service_up' : 'service_down',
  )
  for (const observer of observers) {
    expect(serviceEvents(observer, 'restarted').map(({ kind }) => kind)).toEqual(expected)
    const instances = serviceEvents(observer, 'restarted').map(({ text }) => text)
    for (let index = 1; index < instances.length; index += 2)
      expect(instances[index]).toBe(instances[index - 1])
    expect(new Set(instances).size).toBe(RESTARTS + 1)
  }
})

test('a new identity on the same port comes up after the old one went down', async () => {
  const observers = await cluster(2, MIXED)
  const setup = { name: 'restarted', join: [observers[0]!.address], listen: await freeAddress() }
  const first = await startNext({ ...setup, stack: 'default' })
  await allSee(observers, 'restarted', [first])
  await first.child.kill()
  const second = await startNext({ ...setup, stack: 'borrowed' })
  expect(second.id).not.toBe(first.id)
  await allSee([...observers, second], 'restarted', [second])
  await wait(3 * PERIOD_MS)
  for (const observer of observers) {
    const seen = serviceEvents(observer, 'restarted').map(({ kind, node }) => [kind, node])
    expect(seen).toEqual([
      ['service_up', first.id],
      ['service_down', first.id],
      ['service_up', second.id],
    ])
  }
})

test('a node that closes and restarts with one identity leaves, then comes up again', async () => {
  const observers = await cluster(2, MIXED)
  const setup = {
    name: 'restarted',
    join: [observers[0]!.address],
    listen: await freeAddress(),
    identityFile: pathTo('identity'),
  }
  const first = await startNext({ ...setup, stack: 'borrowed' })
  await allSee(observers, 'restarted', [first])
  await first.child.ask('close')
  await first.child.ended
  const second = await startNext({ ...setup, stack: 'default' })
  await allSee([...observers, second], 'restarted', [second])
  await wait(3 * PERIOD_MS)
  for (const observer of observers) {
    const seen = serviceEvents(observer, 'restarted').map(({ kind, reason }) => [kind, reason])
    expect(seen).toEqual([
      ['service_up', undefined],
      ['service_down', 'left'],
      ['service_up', undefined],
    ])
  }
})

test('when two processes use one identity, one closes with an error and the other continues', async () => {
  const [witness, other] = (await cluster(2, MIXED)) as [Member, Member]
  const setup = {
    name: 'twin',
    join: [witness.address],
    identityFile: pathTo('identity'),
    mesh: { memberGraceMs: 1_000, maxBackoffMs: 1_000 },
  }
  const first = await start({ ...setup, stack: 'default' })
  await register(first, 'of-first')
  await allSee([witness, other], 'of-first', [first])
  const second = await start({ ...setup, stack: 'borrowed', join: [other.address] })
  await register(second, 'of-second')
  expect(second.id).toBe(first.id)

  const closedTwin = await Promise.any(
    [first, second].map(async (twin) => {
      const { code } = await twin.child.waitFor('error')
      expect(code).toBe('ROLLCALL_IDENTITY_CONFLICT')
      return twin
    }),
  )
  // This process has closed its registry, so it ends.
  await closedTwin.child.ended
  const [survivor, kept, gone] =
    closedTwin === first ? [second, 'of-second', 'of-first'] : [first, 'of-first', 'of-second']
  await allSee([witness, other, survivor], kept, [survivor])
  await allSee([witness, other, survivor], gone, [])
  const marks = [witness, other].map(({ child }) => child.events.length)
  await wait(10 * PERIOD_MS)
  for (const [index, { child }] of [witness, other].entries()) {
    const later = child.events.slice(marks[index])
    // On a busy machine, a sync with it may fail, or it may be suspected for a moment.
    const isChange = (kind: string): boolean =>
      !['problem', 'node_suspected', 'node_recovered'].includes(kind)
    expect(later.filter(({ kind, node }) => isChange(kind) && node === survivor.id)).toEqual([])
    const changes = child.events.filter(({ kind, node }) => kind === 'node_up' && node === survivor.id)
    print(`times the identity came up, as seen by ${index === 0 ? 'the witness' : 'the other node'}`, [
      changes.length,
    ])
    expect(changes.length).toBeLessThan(10)
  }
  expect(survivor.child.find('error')).toBeUndefined()
  expect(await survivor.child.ask('closed')).toBe(false)
})
