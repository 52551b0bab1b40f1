import { createPublicKey, generateKeyPairSync, sign, verify } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { buffer } from 'node:stream/consumers'
import type { Registry } from 'rollcall'
import { createClient } from 'rollcall/service'

// Carries messages between the servers of the chat. Anybody can reach its route through the proxy, so a server signs what it
// sends. Its public key is in its registration, which only a member of the cluster can write. The private key never leaves
// the process, so there is no secret to configure.

export const RELAY_PATH = '/relay'
const MAX_BYTES = 16_384
const DEADLINE_MS = 2_000

export interface Relay<Message> {
  /** Register this, so that the other servers have the key. */
  readonly service: { name: string; version: string; metadata: { publicKey: string } }
  /** Rejects if that server has not confirmed the message, which may still have arrived. */
  send(node: string, message: Message): Promise<void>
  /** Answers a request to `RELAY_PATH`. */
  answer(request: IncomingMessage, response: ServerResponse): Promise<void>
}

export function createRelay<Message>(
  registry: Registry,
  receive: (message: Message) => void,
): Relay<Message> {
  const { id } = registry.tracker
  const keys = generateKeyPairSync('ed25519')
  const publicKey = keys.publicKey.export({ type: 'spki', format: 'pem' })
  const service = { name: 'Chat', version: '1.0.0', metadata: { publicKey } }
  // One connection to each server keeps the messages in order. A server that drains may still have users.
  const call = createClient(registry, service, {
    pool: { connections: 1 },
    deadlineMs: DEADLINE_MS,
    state: 'any',
  })

  // It names the receiver, because a restarted server may get the calls for the one that had its port before.
  const signedPart = (receiver: string, body: Buffer): Buffer =>
    Buffer.concat([Buffer.from(`${receiver}\n`), body])

  async function send(node: string, message: Message): Promise<void> {
    if (node === id) {
      receive(message)
      return
    }
    const body = Buffer.from(JSON.stringify(message))
    const signature = sign(null, signedPart(node, body), keys.privateKey).toString('base64')
    const headers = { 'chat-sender': id, 'chat-signature': signature }
    const response = await call(RELAY_PATH, { node, method: 'POST', headers, body })
    if (!response.ok) throw new Error(`${node} has answered ${response.status}`)
  }

  /** The body, if a chat server has signed it for this one. Rejects for an unknown sender. */
  async function readSigned(request: IncomingMessage): Promise<Buffer | undefined> {
    const { 'chat-sender': node, 'chat-signature': signature, 'content-length': length } = request.headers
    if (typeof node !== 'string' || typeof signature !== 'string' || !(Number(length) <= MAX_BYTES))
      return undefined
    const body = await buffer(request)
    // The call of a server that has just started may be faster than the news of it.
    const sender = await registry.waitFor(service.name, undefined, {
      node,
      state: 'any',
      timeoutMs: DEADLINE_MS / 2,
    })
    const key = createPublicKey(sender.metadata['publicKey'] as string)
    return verify(null, signedPart(id, body), key, Buffer.from(signature, 'base64')) ? body : undefined
  }

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await readSigned(request).catch(() => undefined)
    if (body !== undefined) receive(JSON.parse(body.toString()) as Message)
    // Not a 5xx: with those, a stranger could make the proxy avoid this server.
    response.writeHead(body === undefined ? 403 : 204).end()
  }

  return { service, send, answer }
}
