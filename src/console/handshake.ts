import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { Socket } from 'node:net'
import { setDeadline } from '../base/time/deadline.ts'
import { backgroundClock } from '../base/time/system.ts'

// Both ends of a pipe prove that they know a secret, which neither sends. Each part has 32 bytes:
//
// 1. client: a nonce
// 2. server: a nonce, and its proof
// 3. client: its proof, if that of the server is right
//
// A proof is an HMAC of the role and both nonces. So it is worth nothing on another connection, or in the other direction.

const BYTES = 32
/** An honest client needs a few ms. */
const MAX_PROOF_MS = 3_000
/** Clients that have not proved anything yet. A further one replaces the oldest, so silent ones cannot keep the user out. */
const MAX_STRANGERS = 32

export const newSecret = (): Buffer => randomBytes(BYTES)

const proofOf = (secret: Buffer, role: 'server' | 'client', ofClient: Buffer, ofServer: Buffer): Buffer =>
  createHmac('sha256', secret).update(`rollcall console 1 ${role}`).update(ofClient).update(ofServer).digest()

/** Returns a listener for connections. It passes on those that prove the secret, and closes all others. */
export function guardConnections(secret: Buffer, accept: (socket: Socket) => void): (socket: Socket) => void {
  const strangers = new Set<Socket>()
  const check = async (socket: Socket): Promise<void> => {
    const timer = setDeadline(backgroundClock, () => socket.destroy(), MAX_PROOF_MS)
    const isProven = await checkClient(socket, secret)
    timer.cancel()
    if (strangers.delete(socket) && isProven) accept(socket)
    else socket.destroy()
  }
  return (socket) => {
    const [oldest] = strangers
    if (oldest !== undefined && strangers.size === MAX_STRANGERS) strangers.delete(oldest.destroy())
    strangers.add(socket.unref().on('error', () => undefined))
    void check(socket)
  }
}

async function checkClient(socket: Socket, secret: Buffer): Promise<boolean> {
  const ofClient = await read(socket, BYTES)
  if (ofClient === undefined) return false
  const nonce = randomBytes(BYTES)
  socket.write(Buffer.concat([nonce, proofOf(secret, 'server', ofClient, nonce)]))
  const proof = await read(socket, BYTES)
  return proof !== undefined && timingSafeEqual(proof, proofOf(secret, 'client', ofClient, nonce))
}

/** The side of the client. `closed`: the connection has ended before the server has answered. */
export async function checkServer(socket: Socket, secret: Buffer): Promise<'proven' | 'wrong' | 'closed'> {
  const nonce = randomBytes(BYTES)
  socket.write(nonce)
  const answer = await read(socket, 2 * BYTES)
  if (answer === undefined) return 'closed'
  const ofServer = answer.subarray(0, BYTES)
  if (!timingSafeEqual(answer.subarray(BYTES), proofOf(secret, 'server', nonce, ofServer))) return 'wrong'
  socket.write(proofOf(secret, 'client', nonce, ofServer))
  return 'proven'
}

/** Takes exactly so many bytes, and leaves the rest in the socket. Undefined if it ends first. */
function read(socket: Socket, count: number): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const look = (): void => {
      const bytes = socket.read(count) as Buffer | null
      if (bytes === null && !socket.destroyed) return
      socket.off('readable', look).off('close', look)
      resolve(bytes?.length === count ? bytes : undefined)
    }
    socket.on('readable', look).on('close', look)
    look()
  })
}
