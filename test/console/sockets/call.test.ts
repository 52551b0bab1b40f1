import { once } from 'node:events'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { call } from '../../../src/console/client/call.ts'
import { endpoints } from '../../../src/console/endpoints.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { CONSOLE_SCHEMA, encodeMessage, MessageReader } from '../../../src/console/message.ts'
import type { ClientMessage, ConsoleMessage } from '../../../src/console/message.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import type { Snapshot } from '../../../src/registry/api/watches.ts'
import { makeFolder, startRegistry } from '../fixtures.ts'
import { waitFor } from '../../support/wait-for.ts'

async function open() {
  const registry = await startRegistry()
  const console = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  return { registry, console, path: console.path }
}

/** Connects and sends these messages at once. */
async function send(path: string, ...messages: ClientMessage[]): Promise<Socket> {
  const socket = (await endpoints.connectTo(path)).pause()
  onTestFinished(() => void socket.destroy())
  socket.write(messages.map(encodeMessage).join(''))
  return socket
}

async function* messagesOf(socket: Socket): AsyncGenerator<ConsoleMessage, undefined> {
  const reader = new MessageReader<ConsoleMessage>(CONSOLE_SCHEMA)
  for await (const chunk of socket as AsyncIterable<Buffer>) yield* reader.read(chunk)!
}

/** Returns all messages until the console closes the connection. */
async function receiveAll(socket: Socket): Promise<ConsoleMessage[]> {
  const messages: ConsoleMessage[] = []
  for await (const message of messagesOf(socket)) messages.push(message)
  return messages
}

const isWatched = (registry: Registry): boolean => registry.listenerCount('service_up') > 0

test('a connection serves one command or one session, and ignores further ones', async () => {
  const { registry, path } = await open()
  const nodes: ClientMessage = { kind: 'call', command: 'nodes', args: {} }
  const hello: ClientMessage = { kind: 'hello', terminal: false, colours: false, columns: 80, rows: 24 }
  const messages = await receiveAll(await send(path, nodes, nodes, hello))
  expect(messages).toMatchObject([{ kind: 'item', value: { name: 'billing-1' } }, { kind: 'done' }])
  const input: ClientMessage = { kind: 'input', text: '1 + 1\n' }
  const output = await receiveAll(
    await send(path, hello, { ...nodes, command: 'events' }, input, { kind: 'end' }),
  )
  expect(new Set(output.map(({ kind }) => kind))).toEqual(new Set(['output', 'bye']))
  expect(output).toContainEqual({ kind: 'output', text: '2\n' })
  expect(isWatched(registry)).toBe(false)
})

test('a slow reader of a watch gets the last snapshot, and only some of the others', async () => {
  const { registry, path } = await open()
  const registration = registry.register({
    name: 'Orders',
    version: '1.2.0',
    metadata: { text: 'x'.repeat(8_000) },
  })
  const watch = vi.spyOn(registry, 'watch')
  const socket = await send(path, { kind: 'call', command: 'watch', args: { name: 'Orders' } })
  await waitFor(() => expect(watch).toHaveBeenCalled())
  const turns = 1_000
  for (let weight = 1; weight <= 10 * turns; weight++) {
    registration.update({ weight })
    if (weight % 10 === 0) await new Promise((done) => setImmediate(done))
  }
  const weights = []
  for await (const message of messagesOf(socket)) {
    if (message.kind === 'item') weights.push((message.value as Snapshot).instances[0]!.weight)
    if (weights.at(-1) === 10 * turns) break
  }
  expect(weights).toEqual(weights.toSorted((a, b) => a - b))
  expect(weights.length).toBeLessThan(turns / 5)
})

test('a command stops when its client disconnects or aborts', async () => {
  const { registry, path } = await open()
  for await (const snapshot of call(path, 'watch', { name: 'Orders' })) {
    expect(snapshot).toMatchObject({ service: 'Orders', instances: [] })
    break
  }
  const abort = new AbortController()
  const events = call(path, 'events', {}, abort.signal)
  const first = events.next()
  await waitFor(() => expect(isWatched(registry)).toBe(true))
  abort.abort()
  expect(await first).toEqual({ value: undefined, done: true })
  await waitFor(() => expect(isWatched(registry)).toBe(false))
  expect(await call(path, 'events', {}, abort.signal).next()).toEqual({ value: undefined, done: true })
})

test('a drain continues after its client has disconnected', async () => {
  const { registry, path } = await open()
  registry.register({ name: 'Orders', version: '1.2.0' })
  const socket = await send(path, { kind: 'call', command: 'drain', args: { graceMs: 300, settleMs: 0 } })
  await waitFor(() => expect(registry.services()[0]?.state).toBe('draining'))
  socket.destroy()
  await once(socket, 'close')
  await waitFor(() => expect(registry.services()).toEqual([]))
})
