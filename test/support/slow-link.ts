import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'

const PACKET_BYTES = 1_400

/** A link to a port. All connections share its bandwidth, and its queue has no limit. */
export async function linkTo(port: number, bytesPerMs: number, roundTripMs: number) {
  const sockets: Socket[] = []
  const [up, down] = [
    { freeAt: 0, bytes: 0 },
    { freeAt: 0, bytes: 0 },
  ]
  const carry = (from: Socket, to: Socket, way: typeof up): void => {
    const packets: Buffer[] = []
    sockets.push(from.setNoDelay())
    from.on('error', () => undefined).on('close', () => to.destroy())
    from.on('data', (data: Buffer) => {
      for (let at = 0; at < data.length; at += PACKET_BYTES) {
        const packet = data.subarray(at, at + PACKET_BYTES)
        packets.push(packet)
        way.bytes += packet.length
        way.freeAt = Math.max(way.freeAt, performance.now()) + packet.length / bytesPerMs
        setTimeout(
          () => to.write(packets.shift()!),
          Math.max(0, way.freeAt + roundTripMs / 2 - performance.now()),
        )
      }
    })
  }
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    carry(near, far, up)
    carry(far, near, down)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const reset = (): void => sockets.splice(0).forEach((socket) => socket.destroy())
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, down, reset }
}
