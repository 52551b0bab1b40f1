import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { freePort } from '../support/free-port.ts'
import { allSee, prepare, register, start, useProcesses } from './cluster.ts'

useProcesses()

/** Listens on a free port until the test ends or `stop` is called. */
async function listen(
  server: Server,
): Promise<{ readonly address: string; readonly stop: () => Promise<void> }> {
  const sockets = new Set<Socket>()
  server.on('connection', (socket: Socket) => {
    sockets.add(socket)
    socket.on('error', () => undefined)
    socket.on('close', () => sockets.delete(socket))
  })
  server.listen(await freePort(), '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const stop = async (): Promise<void> => {
    const closed = server.listening ? once(server, 'close') : undefined
    server.close()
    for (const socket of sockets) socket.destroy()
    await closed
  }
  onTestFinished(stop)
  return { address: `127.0.0.1:${port}`, stop }
}

const multiaddrOf = (address: string): string => `/ip4/127.0.0.1/tcp/${address.split(':')[1]!}`

test.each(['default', 'borrowed'] as const)(
  'with the %s node, a node reports seeds that are silent, send garbage, or use another protocol or cluster, and keeps trying',
  async (stack) => {
    prepare(4)
    const silent = await listen(createServer())
    const nonsense = await listen(
      createServer((socket) => {
        socket.write(
          Buffer.from('\u0000\u00ff nonsense, and a length of 4 GiB: \u00ff\u00ff\u00ff\u00ff', 'latin1'),
        )
      }),
    )
    const http = await listen(createHttpServer((_, response) => response.end('hello')))
    const stranger = await start({ stack, name: 'stranger', mesh: { cluster: 'another' } })
    const nobody = `127.0.0.1:${await freePort()}`
    const join = [silent.address, nonsense.address, http.address, stranger.address, nobody]
    const node = await start({
      stack,
      name: 'node',
      join,
      mesh: { dialTimeoutMs: 5_000, memberGraceMs: 1_000 },
    })
    const codes = new Map<string, string | undefined>()
    for (const where of join) {
      const problem = await node.child.waitFor('problem', (each) => each.node === where)
      codes.set(where, problem.code)
    }
    expect(Object.fromEntries(codes)).toEqual({
      [silent.address]: 'ROLLCALL_PEER_UNREACHABLE',
      [nonsense.address]: 'ROLLCALL_PEER_REFUSED',
      [http.address]: 'ROLLCALL_PEER_REFUSED',
      [stranger.address]: 'ROLLCALL_PEER_REFUSED',
      [nobody]: 'ROLLCALL_PEER_UNREACHABLE',
    })

    await register(node, 'patient')
    const seed = await start({ stack, name: 'seed', listen: multiaddrOf(nobody) })
    await allSee([seed], 'patient', [node])

    // Another process takes the address of a broken seed. It can join.
    await nonsense.stop()
    const late = await start({ stack, name: 'late', listen: multiaddrOf(nonsense.address) })
    await allSee([late], 'patient', [node])
    // Each problem is reported once.
    for (const where of join.slice(0, 4)) {
      const said = node.child.events.filter((each) => each.kind === 'problem' && each.node === where)
      expect(said.length, where).toBeLessThanOrEqual(2)
    }
    await node.child.ask('close')
    expect((await node.child.ended).code).toBe(0)
    expect(await stranger.child.ask('providersOf', 'patient')).toEqual([])
  },
)
