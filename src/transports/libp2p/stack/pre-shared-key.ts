import { preSharedKey } from '@libp2p/pnet'
import { BoundedMap } from '../../../base/bounded-map.ts'
import { setDeadline } from '../../../base/time/deadline.ts'
import { systemClock } from '../../../base/time/system.ts'
import { seedPatience } from '../../shared/settings.ts'
import { NONCE_BYTES, once, protectWithAny, type Protector, type RawConnection } from './key-trial.ts'
import type { DialOptions } from './libp2p-node.ts'
import { SECRET_FAILURES } from './secret-failures.ts'
import { swarmKey } from './swarm-key.ts'

type Factory = ReturnType<typeof preSharedKey>
type Protect = Protector['protect']
type Source = RawConnection['source']
/** libp2p passes on the options of the dial. */
type DialProgress = Parameters<Protect>[1] & Pick<DialOptions, 'onProgress'>

/** The first bytes of every connection, after decryption if there is a secret. */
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

/** Receives each connection whose first bytes show that the peer has another secret or none. */
type MismatchListener = (connection: RawConnection, reason: string) => void

/** Whether the bytes can be random. Text has no byte above 127. 24 random bytes have one, except in 1 of 16 million. */
const isBinary = (bytes: Uint8Array): boolean => bytes.subarray(0, NONCE_BYTES).some((byte) => byte > 127)

const isHello = (bytes: Uint8Array): boolean => HELLO.equals(bytes.subarray(0, HELLO.length))

/** Passes on a source that was read in part. */
async function* rest(iterator: AsyncIterator<Awaited<ReturnType<Source['next']>>['value']>): Source {
  yield* { [Symbol.asyncIterator]: () => iterator } as Source
}

/** Calls `check` with the first chunk. It may throw. */
async function* checkFirstChunk(source: Source, check: (bytes: Uint8Array) => void): Source {
  const iterator = source[Symbol.asyncIterator]()
  const first = await iterator.next()
  if (first.done === true) return
  check(first.value.subarray())
  yield first.value
  yield* rest(iterator)
}

/**
 * Checks that decrypted data starts with `HELLO`. With another key, it is random from the first byte.
 *
 * @param fault - creates the error for wrong data, or for a connection that ends before it has sent any
 */
async function* checkHello(source: Source, fault: (cause: 'wrong' | 'ended') => Error): Source {
  const iterator = source[Symbol.asyncIterator]()
  for (let checked = 0; checked < HELLO.length;) {
    const next = await iterator.next().catch(() => undefined)
    if (next === undefined || next.done === true) throw fault('ended')
    const bytes = next.value.subarray(0, HELLO.length - checked)
    if (!HELLO.subarray(checked, checked + bytes.length).equals(bytes)) throw fault('wrong')
    checked += bytes.length
    yield next.value
  }
  yield* rest(iterator)
}

/**
 * Protects connections with the secret of the cluster, and finds out early why a peer cannot connect. libp2p itself
 * would read random bytes as a length, and wait for that much data until it times out.
 *
 * @param secrets - returns the secrets for a connection. The first is used to dial, and all are accepted. Without
 * any, connections are not protected, but a peer with a secret is still detected.
 * @param timeoutMs - how long a peer may take to send its random bytes. A flooded peer may let the connection wait.
 * In a dial, the time doubles after each silence of the address, as that of the whole dial does.
 * @param onSecret - receives each connection that has a secret, with that secret
 */
export const secretProtector =
  (
    secrets: (connection: RawConnection) => readonly Uint8Array[],
    timeoutMs: number,
    isInbound: (connection: RawConnection) => boolean,
    onMismatch: MismatchListener,
    onSecret: (connection: RawConnection, secret: Uint8Array) => void,
  ): Factory =>
  (components) => {
    const protect = (connection: RawConnection, waitMs: number): Protect => {
      const candidates = secrets(connection)
      const [first, ...others] = candidates.map((secret) =>
        preSharedKey({ psk: swarmKey(secret), timeout: waitMs })(components),
      )
      if (first === undefined) return (isInbound(connection) ? acceptPlain : dialPlain)(onMismatch)
      const onChoice = (index: number): void => {
        const secret = candidates[index]
        if (secret !== undefined) onSecret(connection, secret)
      }
      if (others.length > 0 && isInbound(connection))
        return protectInbound([first, ...others], waitMs, onMismatch, onChoice)
      onChoice(0)
      return protectWith(first, onMismatch)
    }
    /** Dials in a row that got no bytes, by address. */
    const silences = new BoundedMap<string, number>(MAX_SILENT_ADDRESSES)
    const dial = async (connection: RawConnection, options: DialProgress = {}): ReturnType<Protect> => {
      const { signal, onProgress } = options
      // libp2p reports nothing between the TCP connection and Noise. The dial must know that its host has answered.
      onProgress?.({ type: 'upgrader:protect-outbound-connection' })
      const address = connection.remoteAddr.toString()
      const before = silences.get(address) ?? 0
      silences.delete(address)
      // pnet ignores the signal, and its socket would keep the process alive after the node has stopped.
      const abort = (): void => connection.abort(new SilentPeerError())
      signal?.addEventListener('abort', abort)
      try {
        return await protect(connection, timeoutMs * seedPatience(before))(connection, options)
      } catch (error) {
        if (!(error instanceof SilentPeerError) && signal?.aborted !== true) throw error
        silences.set(address, before + 1)
        throw new SilentPeerError()
      } finally {
        signal?.removeEventListener('abort', abort)
      }
    }
    return {
      protect: (connection, options) =>
        isInbound(connection)
          ? protect(connection, timeoutMs)(connection, options)
          : dial(connection, options),
    }
  }

/** Reports a mismatch, and returns the error for it. The dial or the listener then closes the connection. */
function refuse(connection: RawConnection, reason: string, onMismatch: MismatchListener): Error {
  const error = new Error(reason)
  onMismatch(connection, reason)
  connection.abort(error)
  return error
}

/** Named like libp2p's own error, which means that the peer is unreachable. */
class SilentPeerError extends Error {
  override readonly name = 'TimeoutError'

  constructor() {
    super('the connection was accepted, but no data came in time')
  }
}

/** The error for a peer that did not send its random bytes. Without a cause, because reports show the innermost error. */
const noNonceError = ({ name }: Error): Error =>
  name === 'TimeoutError' ? new SilentPeerError() : new Error(CLOSED_WITHOUT_DATA)

/** Whether these are the first bytes of a node with a secret. Other programs send text, or more bytes at once. */
const isNonce = (bytes: Uint8Array): boolean =>
  bytes.length === NONCE_BYTES && !isHello(bytes) && isBinary(bytes)

/** Waits for the first bytes of a connection. `source` still has them. */
async function peek(connection: RawConnection): Promise<{ start: Uint8Array; source: Source }> {
  const iterator = connection.source[Symbol.asyncIterator]()
  const first = await iterator.next().catch(() => undefined)
  if (first === undefined || first.done === true) throw new Error(CLOSED_WITHOUT_DATA)
  const source = (async function* () {
    yield first.value
    yield* rest(iterator)
  })()
  return { start: first.value.subarray(), source }
}

const dialPlain =
  (onMismatch: MismatchListener): Protect =>
  (connection) => {
    const checked = async function* (): Source {
      const { start, source } = await peek(connection)
      if (isNonce(start)) throw refuse(connection, SECRET_FAILURES.probablyMissingHere, onMismatch)
      yield* source
    }
    return Promise.resolve({ ...connection, source: checked() })
  }

const acceptPlain =
  (onMismatch: MismatchListener): Protect =>
  async (connection, { signal } = {}) => {
    const abort = (): void => connection.abort(new SilentPeerError())
    signal?.addEventListener('abort', abort)
    try {
      const { start, source } = await peek(connection)
      if (!isNonce(start)) return { ...connection, source }
      // The peer has a secret, and this node has none. It gets the unencrypted greeting before the close, so that it
      // can report that reason too.
      await connection.sink(once(HELLO))
      throw refuse(connection, SECRET_FAILURES.probablyMissingHere, onMismatch)
    } finally {
      signal?.removeEventListener('abort', abort)
    }
  }

/** Whether a node with any secret can begin like this. TLS, for example, sends more or fewer bytes. */
const mayBeEncrypted = (start: Uint8Array): boolean =>
  start.length >= NONCE_BYTES && start.length <= MAX_START_BYTES && isBinary(start)

/** What the first bytes of a peer say, if they cannot be decrypted. */
function wrongStart(start: Uint8Array): string {
  if (isHello(start)) return SECRET_FAILURES.missingThere
  return mayBeEncrypted(start) ? SECRET_FAILURES.other : NOT_ROLLCALL
}

/** Accepts every one of several secrets. */
const protectInbound =
  (
    protectors: readonly Protector[],
    timeoutMs: number,
    onMismatch: MismatchListener,
    onChoice: (index: number) => void,
  ): Protect =>
  async (connection) => {
    let start: Uint8Array = new Uint8Array()
    const source = checkFirstChunk(connection.source, (bytes) => (start = bytes))
    const timer = setDeadline(systemClock, () => connection.abort(new SilentPeerError()), timeoutMs)
    try {
      const result = await protectWithAny(protectors, { ...connection, source }, HELLO)
      if (typeof result === 'object') {
        onChoice(result.index)
        return result.connection
      }
      // The peer has closed the connection before it sent any encrypted data. Its secret is unknown then, so it counts
      // as silent and not as a mismatch.
      if (result === 'ended' && (start.length === 0 || isNonce(start))) throw new SilentPeerError()
    } finally {
      timer.cancel()
    }
    throw refuse(connection, wrongStart(start), onMismatch)
  }

const protectWith =
  (protector: Protector, onMismatch: MismatchListener): Protect =>
  async (connection, options) => {
    /** What the peer sent first, before decryption. */
    let start: Uint8Array = new Uint8Array()
    const source = checkFirstChunk(connection.source, (bytes) => (start = bytes))
    let protectedConnection: RawConnection
    try {
      protectedConnection = await protector.protect({ ...connection, source }, options)
    } catch (error) {
      if (start.length > 0) throw refuse(connection, wrongStart(start), onMismatch)
      connection.abort(error as Error)
      throw noNonceError(error as Error)
    }
    const checked = checkHello(protectedConnection.source, (cause) =>
      cause === 'ended' && mayBeEncrypted(start)
        ? new Error(SECRET_FAILURES.probablyOther)
        : refuse(connection, wrongStart(start), onMismatch),
    )
    return { ...protectedConnection, source: checked }
  }
