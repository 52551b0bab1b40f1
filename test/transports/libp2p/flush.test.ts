import { expect, test } from 'vitest'
import { createDefault, createBorrowed, delay, Recorder, until } from './harness.ts'

test.each([
  ['default', createDefault],
  ['borrowed', createBorrowed],
])('a flush resolves when the neighbours have read the last message: %s', async (_stack, create) => {
  const a = await create()
  const heard = new Recorder()
  const b = await create()
  await b.transport.start(heard)
  await a.transport.start(new Recorder())
  a.transport.learn(b.transport.id, b.transport.addresses())
  await until('they are neighbours', () =>
    [a, b].every(({ transport }) => transport.neighbours().length === 1),
  )
  // The message is so long that the neighbour cannot read it at once.
  await a.transport.publish(new Uint8Array(256 * 1024))
  await a.transport.flush()
  expect(heard.messages).toHaveLength(1)
  await Promise.all([a.transport.stop(), b.transport.stop()])
})

test('a flush ends when the transport stops, also with a neighbour that does not answer', async () => {
  const [a, b] = [await createDefault(), await createDefault()]
  await b.transport.start(new Recorder())
  await a.transport.start(new Recorder())
  a.transport.learn(b.transport.id, b.transport.addresses())
  await until('they are neighbours', () => a.transport.neighbours().length === 1)
  for (const connection of a.node.getConnections())
    Object.assign(connection, {
      newStream: (_protocol: string, { signal }: { signal: AbortSignal }) =>
        new Promise((_resolve, reject) =>
          signal.addEventListener('abort', () => reject(signal.reason as Error)),
        ),
    })
  let isFlushed = false
  const flushed = a.transport.flush().then(() => (isFlushed = true))
  await delay(200)
  expect(isFlushed).toBe(false)
  await a.transport.stop()
  await flushed
  await b.transport.stop()
})
