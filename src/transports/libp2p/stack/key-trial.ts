import { randomBytes } from 'node:crypto'
import type { preSharedKey } from '@libp2p/pnet'

export type Protector = ReturnType<ReturnType<typeof preSharedKey>>
export type RawConnection = Parameters<Protector['protect']>[0]
type Source = RawConnection['source']
type Sendable = Parameters<RawConnection['sink']>[0]

/** With a secret, each side first sends this many random bytes, and waits for those of the other side. */
export const NONCE_BYTES = 24

export async function* once(...chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (const chunk of chunks) yield await Promise.resolve(chunk)
}

/**
 * Encrypts or decrypts data: in XSalsa20 both are the same. libp2p has this only inside `protect`, which takes the nonce
 * from the start of the data.
 */
async function cipher(protector: Protector, nonce: Uint8Array, data: Sendable): Promise<Source> {
  const source = (async function* () {
    yield nonce
    yield* data
  })()
  const sink = async (sent: Sendable): Promise<void> => {
    while ((await sent.next()).done !== true);
  }
  const result = await protector.protect({ source, sink } as unknown as RawConnection)
  // Nothing is sent in the other direction.
  void Promise.resolve(result.sink(once())).catch(() => undefined)
  return result.source
}

/**
 * Protects an inbound connection with the secret that its peer uses.
 *
 * @param hello - the first bytes that a peer sends, before encryption
 * @returns the connection and the index of its protector. `wrong` if the peer uses none of the secrets, and `ended` if it sent too little to tell
 */
export async function protectWithAny(
  protectors: readonly Protector[],
  connection: RawConnection,
  hello: Uint8Array,
): Promise<{ readonly connection: RawConnection; readonly index: number } | 'wrong' | 'ended'> {
  const ownNonce = randomBytes(NONCE_BYTES)
  let send: (encrypted: Promise<Source>) => void = () => undefined
  const encrypted = new Promise<Source>((resolve) => (send = resolve))
  const sent = (async function* () {
    yield ownNonce
    yield* await encrypted
  })()
  const sending = Promise.resolve(connection.sink(sent))
  sending.catch(() => undefined)

  const iterator = connection.source[Symbol.asyncIterator]()
  let start: Uint8Array = new Uint8Array()
  while (start.length < NONCE_BYTES + hello.length) {
    const next = await iterator.next()
    if (next.done === true) return 'ended'
    start = Buffer.concat([start, next.value.subarray()])
  }
  const [nonce, data] = [start.subarray(0, NONCE_BYTES), start.subarray(NONCE_BYTES)]
  for (const [index, protector] of protectors.entries()) {
    const first = await (await cipher(protector, nonce, once(data.subarray(0, hello.length)))).next()
    if (first.done === true || !Buffer.from(first.value.subarray()).equals(hello)) continue
    const rest = (async function* () {
      yield data
      yield* { [Symbol.asyncIterator]: () => iterator }
    })()
    const sink: RawConnection['sink'] = (source) => {
      send(cipher(protector, ownNonce, source))
      return sending
    }
    return { connection: { ...connection, source: await cipher(protector, nonce, rest), sink }, index }
  }
  return 'wrong'
}
