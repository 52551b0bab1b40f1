import { randomBytes } from 'node:crypto'
import type { ConnectionProtector, MultiaddrConnection } from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import { BoundedMap } from '../../../base/bounded-map.ts'
import { setDeadline } from '../../../base/time/deadline.ts'
import { systemClock } from '../../../base/time/system.ts'
import { seedTimeoutFactor } from '../../shared/settings.ts'
import type { DialOptions } from './libp2p-node.ts'
import { Cipher, SecretConnection, type StartCheck } from './secret-connection.ts'
import { SECRET_FAILURES } from './secret-failures.ts'
import { keyOfSecret } from './swarm-key.ts'

/** With a secret, each side first sends this many random bytes, and waits for those of the other side. */
const NONCE_BYTES = 24

/** The first bytes of every connection, after decryption if there is a secret. The dialler sends them first. */
const HELLO = Buffer.from('\x13/multistream/1.0.0\n', 'latin1')

/** Before it has an answer, a node sends only its random bytes, `HELLO` and the name of one protocol. */
const MAX_START_BYTES = 128

const MAX_SILENT_ADDRESSES = 256

/**
 * A connection that closes without any data does not show another secret. A proxy closes so while nothing listens
 * behind it, and so does a process that ends.
 */
const CLOSED_WITHOUT_DATA = 'it closed the connection without any data'
const NOT_ROLLCALL = 'the peer speaks another protocol, so it is not a rollcall node'

/** Named like libp2p's own error, which means that the peer is unreachable. */
class SilentPeerError extends Error {
  override readonly name = 'TimeoutError'

  constructor() {
    super('the connection was accepted, but no data came in time')
  }
}

/** Whether the bytes can be random. Text has no byte above 127. 24 random bytes have one, except in 1 of 16 million. */
const isBinary = (bytes: Uint8Array): boolean => bytes.subarray(0, NONCE_BYTES).some((byte) => byte > 127)

/** Whether the bytes agree with `HELLO`, as far as both go. */
const fitsHello = (bytes: Uint8Array): boolean =>
  HELLO.subarray(0, bytes.length).equals(bytes.subarray(0, HELLO.length))

const isHello = (bytes: Uint8Array): boolean => bytes.length >= HELLO.length && fitsHello(bytes)

/** Whether these are the first bytes of a node with a secret. Other programs send text, or more bytes at once. */
const isNonce = (bytes: Uint8Array): boolean => bytes.length === NONCE_BYTES && isBinary(bytes)

/** What the first bytes of a peer say, if they cannot be decrypted. TLS, for example, sends more or fewer than a node. */
function wrongStart(start: Uint8Array): string {
  if (isHello(start)) return SECRET_FAILURES.missingThere
  const mayBeEncrypted = start.length >= NONCE_BYTES && start.length <= MAX_START_BYTES && isBinary(start)
  return mayBeEncrypted ? SECRET_FAILURES.other : NOT_ROLLCALL
}

/** Reads until `isEnough` says so, or until the connection ends. */
async function readStart(
  connection: MultiaddrConnection,
  isEnough: (start: Uint8Array) => boolean,
): Promise<Uint8Array> {
  const reader = byteStream(connection)
  let start = Buffer.alloc(0)
  while (!isEnough(start)) {
    const bytes = await reader.read().catch(() => null)
    if (bytes === null) return start
    start = Buffer.concat([start, bytes.subarray()])
  }
  reader.unwrap()
  return start
}

export interface SecretRules {
  /** The secrets of which the peer may use any. For a dial, that is at most one. */
  secretsFor(connection: MultiaddrConnection): readonly Uint8Array[]
  /** Time for a peer to send its random bytes. In a dial, it doubles after each silence of the address. */
  readonly timeoutMs: number
  /** The first bytes of a connection show that the peer has another secret or none. */
  onMismatch(connection: MultiaddrConnection, reason: string): void
  onSecret(connection: MultiaddrConnection, secret: Uint8Array): void
}

/**
 * Protects connections with the secret of the cluster, and finds out early why a peer cannot connect. libp2p itself
 * would read random bytes as a length, and wait for that much data until it times out. Without any secret, connections
 * are not protected, but a peer with a secret is still detected.
 */
export class SecretProtector implements ConnectionProtector {
  readonly #rules: SecretRules
  /** Dials in a row that got no bytes, by address. */
  readonly #silences = new BoundedMap<string, number>(MAX_SILENT_ADDRESSES)

  constructor(rules: SecretRules) {
    this.#rules = rules
  }

  /** libp2p passes on the options of a dial. */
  async protect(
    connection: MultiaddrConnection,
    { signal, onProgress }: Partial<DialOptions> = {},
  ): Promise<MultiaddrConnection> {
    // libp2p reports nothing between the TCP connection and Noise. The dial must know that its host has answered.
    onProgress?.({ type: 'upgrader:protect-connection' })
    const isDial = connection.direction === 'outbound'
    const secrets = this.#rules.secretsFor(connection)
    if (isDial && secrets.length === 0) return this.#dialPlain(connection)

    const address = connection.remoteAddr.toString()
    const silences = isDial ? (this.#silences.get(address) ?? 0) : 0
    this.#silences.delete(address)
    const waiting = { isOver: false }
    const giveUp = (): void => {
      waiting.isOver = true
      connection.abort(new SilentPeerError())
    }
    const timeoutMs = this.#rules.timeoutMs * seedTimeoutFactor(silences)
    const timer = secrets.length === 0 ? undefined : setDeadline(systemClock, giveUp, timeoutMs)
    signal?.addEventListener('abort', giveUp)
    try {
      if (timer === undefined) return await this.#acceptPlain(connection)
      return await this.#encrypt(connection, secrets, () => timer.cancel())
    } catch (error) {
      if (!waiting.isOver || (error as Error).message !== CLOSED_WITHOUT_DATA) throw error
      if (isDial) this.#silences.set(address, silences + 1)
      throw new SilentPeerError()
    } finally {
      timer?.cancel()
      signal?.removeEventListener('abort', giveUp)
    }
  }

  #dialPlain(connection: MultiaddrConnection): MultiaddrConnection {
    // libp2p adds its own listener in this turn of the event loop, so it gets the same bytes.
    connection.addEventListener(
      'message',
      ({ data }) => {
        if (isNonce(data.subarray()))
          connection.abort(this.#mismatch(connection, SECRET_FAILURES.probablyMissingHere))
      },
      { once: true },
    )
    return connection
  }

  async #acceptPlain(connection: MultiaddrConnection): Promise<MultiaddrConnection> {
    const start = await readStart(connection, ({ length }) => length > 0)
    if (start.length === 0) throw new Error(CLOSED_WITHOUT_DATA)
    if (isNonce(start)) {
      // The unencrypted greeting lets the peer report the reason too.
      connection.send(HELLO)
      return this.#refuse(connection, SECRET_FAILURES.probablyMissingHere)
    }
    connection.unshift(start)
    return connection
  }

  /** The greeting of a dialler shows which secret it uses. So a stranger never gets a cipher that outlives this call. */
  async #encrypt(
    connection: MultiaddrConnection,
    secrets: readonly Uint8Array[],
    onNonce: () => void,
  ): Promise<MultiaddrConnection> {
    const isDial = connection.direction === 'outbound'
    const ownNonce = randomBytes(NONCE_BYTES)
    const count = NONCE_BYTES + (isDial ? 0 : HELLO.length)
    connection.send(ownNonce)
    const start = await readStart(connection, (bytes) => {
      if (bytes.length >= NONCE_BYTES) onNonce()
      return bytes.length >= count || isHello(bytes)
    })
    if (start.length === 0 || (!isDial && isNonce(start))) throw new Error(CLOSED_WITHOUT_DATA)
    const [nonce, data] = [start.subarray(0, NONCE_BYTES), start.subarray(NONCE_BYTES)]
    const fits = (secret: Uint8Array): boolean => {
      using trial = new Cipher(nonce, keyOfSecret(secret))
      return fitsHello(trial.apply(data.subarray(0, HELLO.length)))
    }
    const secret = start.length < count || isHello(start) ? undefined : secrets.find(fits)
    if (secret === undefined) return this.#refuse(connection, wrongStart(start))

    const checkAnswer: StartCheck = (answer) => {
      if (answer === undefined && isNonce(start)) return new Error(SECRET_FAILURES.probablyOther)
      return answer !== undefined && fitsHello(answer) ? undefined : new Error(wrongStart(start))
    }
    // Only the end of an open connection frees its ciphers.
    if (connection.status !== 'open') throw checkAnswer(undefined) as Error
    this.#rules.onSecret(connection, secret)
    connection.unshift(data)
    const key = keyOfSecret(secret)
    const [inbound, outbound] = [new Cipher(nonce, key), new Cipher(ownNonce, key)]
    return new SecretConnection(connection, inbound, outbound, isDial ? checkAnswer : undefined)
  }

  #mismatch(connection: MultiaddrConnection, reason: string): Error {
    this.#rules.onMismatch(connection, reason)
    return new Error(reason)
  }

  /** Closes in order, because a reset can drop the bytes from which the peer learns the reason. */
  async #refuse(connection: MultiaddrConnection, reason: string): Promise<never> {
    const error = this.#mismatch(connection, reason)
    await connection.close().catch(() => undefined)
    throw error
  }
}
