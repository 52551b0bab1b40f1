import { expect, onTestFinished, test } from 'vitest'
import { bytes, createDefault, pubsubOf, Recorder, until } from '../harness.ts'

async function start(join: readonly string[] = []) {
  const { transport, node } = await createDefault({ join })
  const events = new Recorder()
  onTestFinished(() => transport.stop())
  await transport.start(events)
  return { transport, node, events }
}

test('a hub passes a message on to all neighbours if it is told to, and otherwise only to its mesh', async () => {
  const hub = await start()
  const author = await start(hub.transport.addresses())
  const readers = await Promise.all(Array.from({ length: 6 }, () => start(hub.transport.addresses())))
  await until('all are connected', () =>
    [author, ...readers].every(({ transport }) => transport.neighbours().length === 1),
  )
  await until('the hub has all', () => hub.transport.neighbours().length === 7)
  // Without this, the others would fetch the message after the next heartbeat of gossipsub.
  Object.assign(pubsubOf(hub.node), { emitGossip: () => undefined })
  const record = hub.events.gossip.bind(hub.events)
  hub.events.gossip = (from, via, message) => {
    if (new TextDecoder().decode(message) === 'all') hub.transport.forwardToAll?.(message)
    return record(from, via, message)
  }
  const having = (wanted: string) =>
    readers.filter(({ events }) => events.messages.some(({ text }) => text === wanted)).length
  const meshSize = () =>
    (pubsubOf(hub.node) as unknown as { mesh: Map<string, Set<string>> }).mesh.values().next().value!.size
  await until('the hub has cut its mesh down', () => meshSize() < 5)

  await author.transport.publish(bytes('few'))
  await author.transport.publish(bytes('all'))
  await until('all readers have the second message', () => having('all') === 6)
  expect(having('few')).toBeLessThan(6)
})
