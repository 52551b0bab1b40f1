import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'
import { MARKER } from '../../src/transports/libp2p/stack/marker.ts'

interface Forwarded {
  /** Whether it began with the marker of a socket for messages. */
  readonly isSocket: boolean
  readonly near: Socket
  isSilent: boolean
}

/** A forwarded port, whose connections the test can break. `socketPort` sends the sockets for messages elsewhere. */
export async function forwardPort(port: number) {
  const state = { address: '', socketPort: port, connections: [] as Forwarded[] }
  const server = createServer((near) => {
    near
      .on('error', () => undefined)
      .once('data', (first: Buffer) => {
        const isSocket = first.subarray(0, MARKER.length).equals(MARKER)
        const far = connect(isSocket ? state.socketPort : port, '127.0.0.1').on('error', () => undefined)
        const forwarded: Forwarded = { isSocket, near, isSilent: false }
        state.connections.push(forwarded)
        far.write(first)
        for (const [from, to] of [
          [near, far],
          [far, near],
        ] as const) {
          from.setNoDelay().on('data', (data: Buffer) => forwarded.isSilent || to.write(data))
          from.on('close', () => forwarded.isSilent || to.destroySoon())
          onTestFinished(() => void from.destroy())
        }
      })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  state.address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return Object.assign(state, {
    open: (isSocket: boolean) =>
      state.connections.filter(
        (each) => each.isSocket === isSocket && !each.near.destroyed && !each.isSilent,
      ),
  })
}
