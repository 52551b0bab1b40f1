import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { checkServer, guardConnections, newSecret } from '../../../src/console/handshake.ts'

// The handshake works on any stream, so these tests use TCP and run on every system.

const secret = newSecret()

async function listen(onConnection: (socket: Socket) => void) {
  const server = createServer(onConnection).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  return async () => {
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => undefined)
    onTestFinished(() => void socket.destroy())
    await once(socket, 'connect')
    return socket
  }
}

/** A console that echoes. */
async function guarded() {
  const accepted: Socket[] = []
  const dial = await listen(guardConnections(secret, (socket) => accepted.push(socket.pipe(socket))))
  return { accepted, dial }
}

/** All bytes that arrive until the connection closes. */
function untilClosed(socket: Socket): Promise<Buffer> {
  const chunks: Buffer[] = []
  socket.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', () => undefined)
  return new Promise((resolve) => socket.on('close', () => resolve(Buffer.concat(chunks))))
}

/** Runs a whole session through a relay, and returns what each side has sent. */
async function overhear(dial: () => Promise<Socket>) {
  const server = await dial()
  const ofServer = untilClosed(server)
  let ofClient!: Promise<Buffer>
  const dialRelay = await listen((socket) => {
    ofClient = untilClosed(socket)
    socket.pipe(server).pipe(socket)
  })
  const client = await dialRelay()
  expect(await checkServer(client, secret)).toBe('proven')
  client.write('hello')
  expect(String(await once(client, 'data'))).toBe('hello')
  client.end()
  return { ofClient: await ofClient, ofServer: await ofServer }
}

test('a session follows the proofs, and the secret is never sent', async () => {
  const { ofClient, ofServer } = await overhear((await guarded()).dial)
  expect([ofClient.length, ofServer.length]).toEqual([64 + 5, 64 + 5])
  expect(Buffer.concat([ofClient, ofServer]).includes(secret)).toBe(false)
})

test('what a client has sent is worth nothing on another connection', async () => {
  const { accepted, dial } = await guarded()
  const { ofClient } = await overhear(dial)
  const again = await dial()
  again.write(ofClient)
  expect((await untilClosed(again)).includes('hello')).toBe(false)
  expect(accepted).toHaveLength(1)
})

test('a client that resets its connection during the proofs causes no error in the process', async () => {
  const { accepted, dial } = await guarded()
  const client = await dial()
  client.write(randomBytes(32))
  await once(client, 'data')
  await once(client.resetAndDestroy(), 'close')
  await overhear(dial)
  expect(accepted).toHaveLength(1)
})

test("the server's own proof does not let a client in", async () => {
  const { accepted, dial } = await guarded()
  const client = await dial()
  client.once('data', (answer: Buffer) => client.write(answer.subarray(32))).write(randomBytes(32))
  expect(await untilClosed(client)).toHaveLength(64)
  expect(accepted).toEqual([])
})

test.each([0, 10, 32, 63])('a client that stops after %i bytes is dropped', async (count) => {
  const { accepted, dial } = await guarded()
  const [silent, ended] = [await dial(), await dial()]
  silent.write(randomBytes(count))
  ended.end(randomBytes(count))
  const [answer] = await Promise.all([untilClosed(silent), untilClosed(ended)])
  expect(answer).toHaveLength(count < 32 ? 0 : 64)
  expect(accepted).toEqual([])
})

test('silent clients neither keep the user out nor end a session', async () => {
  const { accepted, dial } = await guarded()
  const before = await dial()
  await checkServer(before, secret)
  await expect.poll(() => accepted).toHaveLength(1)
  const silent: Socket[] = []
  while (silent.length < 100) silent.push((await dial()).resume())
  const after = await dial()
  expect(await checkServer(after, secret)).toBe('proven')
  expect(String(await untilClosed(after.end('b')))).toBe('b')
  expect(silent.filter(({ readableEnded }) => !readableEnded).length).toBeLessThanOrEqual(32)
  await Promise.all(silent.filter(({ closed }) => !closed).map(untilClosed))
  expect(String(await untilClosed(before.end('a')))).toBe('a')
})

test('a server with another secret gets only a nonce', async () => {
  let received!: Promise<Buffer>
  const dial = await listen((socket) => {
    received = untilClosed(socket)
    socket.write(randomBytes(64))
  })
  const client = await dial()
  expect(await checkServer(client, secret)).toBe('wrong')
  client.end()
  expect(await received).toHaveLength(32)
  expect(await checkServer(await (await guarded()).dial(), newSecret())).toBe('wrong')
})

test('what a server has sent is worth nothing on another connection', async () => {
  const { ofServer } = await overhear((await guarded()).dial)
  const dial = await listen((socket) => socket.on('error', () => undefined).write(ofServer))
  expect(await checkServer(await dial(), secret)).toBe('wrong')
})

test.each([0, 63])('a server that ends after %i bytes has proved nothing', async (count) => {
  const dial = await listen((socket) => socket.resume().end(randomBytes(count)))
  expect(await checkServer(await dial(), secret)).toBe('closed')
})
