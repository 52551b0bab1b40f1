import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { isAddressMissing } from '../../../support/loopback.ts'
import { crash, createDefault, createBorrowed, Recorder, until, type TestTransport } from '../harness.ts'

const noOtherAddress = await isAddressMissing('127.0.0.2', 'skipping the hosts with two addresses')

async function started(made: TestTransport) {
  const events = new Recorder()
  onTestFinished(() => made.transport.stop())
  await made.transport.start(events)
  return { ...made, events }
}

describe.skipIf(noOtherAddress).each([
  ['the default node', createDefault],
  ['a node of the caller', createBorrowed],
])('%s has a neighbour that dials from 127.0.0.1, and announces 127.0.0.2', (_, create) => {
  async function pair(options: { advertise?: string }) {
    const observer = await started(await create())
    const join = observer.transport.addresses()
    const peer = await started(await createDefault({ listen: '127.0.0.2:0', join, ...options }))
    const { id } = peer.transport
    await until('they are neighbours', () => observer.transport.neighbours().includes(id))
    observer.transport.learn(id, peer.transport.addresses())
    // The tracker checks each new neighbour in this way.
    return { observer, peer, id, found: await observer.transport.checkAlive(id, true) }
  }

  test('a refusal there proves its death', async () => {
    const { observer, peer, id, found } = await pair({})
    expect(found).toBe('alive')
    const dial = vi.spyOn(observer.node, 'dial')
    expect(await observer.transport.checkAlive(id, true)).toBe('alive')
    expect(dial).not.toHaveBeenCalled()
    expect(observer.events.links).toEqual([`+${id}`])
    await crash(peer.node)
    await until('it is reported as dead', () => observer.events.deaths.includes(id))
  })

  test('a refusal proves nothing if another program has that address', async () => {
    const server = createServer((socket) => socket.resume().end()).listen(0, '127.0.0.2')
    await once(server, 'listening')
    const advertise = `127.0.0.2:${(server.address() as AddressInfo).port}`
    const { observer, peer, id, found } = await pair({ advertise })
    expect(found).toBe('unknown')
    server.close()
    const unreachable = vi.spyOn(observer.events, 'unreachable')
    await crash(peer.node)
    await until('it is reported as unreachable', () => unreachable.mock.calls.length > 0)
    expect(await observer.transport.checkAlive(id)).toBe('unknown')
    expect(observer.events.deaths).toEqual([])
  })
})
