import { constants, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type * as Tls from 'node:tls'
import { beforeAbort } from '../../../base/time/waits.ts'
import type { Endpoint } from '../addresses.ts'
import { MARKER } from '../stack/marker.ts'

// TLS 1.3, in which a pre-shared key is the only way in. Neither side has a certificate or trusts one.

const NAME_BYTES = 16
const SECRET_BYTES = 32
/** A key is its name, which the handshake shows in the clear, and then its secret. */
export const KEY_BYTES = NAME_BYTES + SECRET_BYTES

const SETTINGS: Tls.SecureContextOptions = {
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  // OpenSSL ties such a key to SHA-256. With a suite of another hash, it would skip the key and try the next one that is offered.
  ciphers: 'TLS_AES_128_GCM_SHA256',
  ca: [],
  // A ticket would let its holder in again without the key.
  secureOptions: constants.SSL_OP_NO_TICKET,
}

/** The TLS of Bun and Deno ignores pre-shared keys. */
export const HAS_KEYED_TLS = !('bun' in process.versions || 'deno' in process.versions)

/** A node without a pubsub does not load it. */
const tls = (): typeof Tls => process.getBuiltinModule('node:tls')
const nameOf = (key: Buffer): string => key.toString('hex', 0, NAME_BYTES)
const ignore = (): void => undefined
let diallerContext: Tls.SecureContext | undefined

/** Rejects if the other side does not prove that it has the key, or when the signal aborts. The caller must destroy the socket. */
export async function dialWithKey(to: Endpoint, key: Buffer, signal: AbortSignal): Promise<Socket> {
  const tcp = connect({ host: to.host, port: to.port, noDelay: true }).on('error', ignore)
  let socket: Socket = tcp
  try {
    await once(tcp, 'connect', { signal })
    await beforeAbort(new Promise((sent) => tcp.write(MARKER, sent)), signal)
    const secure = tls().connect({
      socket: tcp,
      secureContext: (diallerContext ??= tls().createSecureContext(SETTINGS)),
      rejectUnauthorized: true,
      pskCallback: () => ({ identity: nameOf(key), psk: key.subarray(NAME_BYTES) }),
    })
    socket = secure.on('error', ignore)
    await once(secure, 'secureConnect', { signal })
    // A server that ignores the key may answer with a certificate. No session was offered, so only the key can have been "reused".
    if (!secure.isSessionReused()) throw new Error('the other side has not used the key')
    return secure
  } catch (error) {
    socket.destroy()
    throw error
  }
}

interface Invitation {
  readonly key: Buffer
  readonly accept: (socket: Socket) => void
}

/** Takes the connections that have shown the marker, and lets in one for each key that it has given out. */
export class KeyedListener {
  readonly #invitations = new Map<string, Invitation>()
  /** The invitation whose key each handshake has asked for. */
  readonly #asked = new WeakMap<Socket, Invitation>()
  #server: Tls.Server | undefined

  /** The key is valid until its socket has come, or until the signal aborts. `socket` rejects then. */
  invite(signal: AbortSignal): { readonly key: Buffer; readonly socket: Promise<Socket> } {
    const key = randomBytes(KEY_BYTES)
    const socket = new Promise<Socket>((accept, reject) => {
      signal.throwIfAborted()
      this.#invitations.set(nameOf(key), { key, accept })
      const expire = (): void => {
        this.#invitations.delete(nameOf(key))
        reject(signal.reason as Error)
      }
      signal.addEventListener('abort', expire, { once: true })
    })
    return { key, socket }
  }

  /** Without an open invitation, a stranger costs no handshake. */
  take(tcp: Socket): void {
    if (this.#invitations.size === 0) tcp.destroy()
    else (this.#server ??= this.#createServer()).emit('connection', tcp)
  }

  #createServer(): Tls.Server {
    const pskCallback = (socket: Tls.TLSSocket, name: string): Buffer | null => {
      const invitation = this.#invitations.get(name)
      if (invitation === undefined) return null
      this.#asked.set(socket, invitation)
      return invitation.key.subarray(NAME_BYTES)
    }
    return tls()
      .createServer({ ...SETTINGS, pskCallback }, (socket) => {
        const invitation = this.#asked.get(socket.on('error', ignore))
        const isInvited =
          invitation !== undefined &&
          socket.isSessionReused() &&
          this.#invitations.delete(nameOf(invitation.key))
        if (isInvited) invitation.accept(socket)
        else socket.destroy()
      })
      .on('tlsClientError', (_, socket) => socket.destroy())
  }
}
