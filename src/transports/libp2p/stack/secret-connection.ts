// The encryption of a private network of libp2p. @libp2p/pnet 3.0.27 never frees its ciphers, so its process fails after about
// 5,000 connections. It also cannot try several keys.
import type { AbortOptions, MultiaddrConnection } from '@libp2p/interface'
import { AbstractMultiaddrConnection, type SendResult } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import xsalsa20 from 'xsalsa20'

/**
 * All ciphers share one WebAssembly memory, with room for the state of about 9,000 and one such piece. A larger piece could
 * make it grow. Each other cipher then makes it grow again, until it is full.
 */
const PIECE_BYTES = 64 * 1024

/** One direction of a connection. In XSalsa20, to encrypt and to decrypt are the same. */
export class Cipher implements Disposable {
  readonly #xor: xsalsa20.Xor

  constructor(nonce: Uint8Array, key: Uint8Array) {
    this.#xor = xsalsa20(nonce, key)
  }

  apply(bytes: Uint8Array): Uint8Array {
    const result = Buffer.allocUnsafe(bytes.length)
    for (let at = 0; at < bytes.length; at += PIECE_BYTES)
      this.#xor.update(bytes.subarray(at, at + PIECE_BYTES), result.subarray(at))
    return result
  }

  [Symbol.dispose](): void {
    this.#xor.finalize()
  }
}

/** Gets the first decrypted bytes, or undefined if the connection ends before. An error that it returns ends the connection. */
export type StartCheck = (bytes: Uint8Array | undefined) => Error | undefined

/** Encrypts an open connection. It frees both ciphers when that closes. */
export class SecretConnection extends AbstractMultiaddrConnection {
  readonly #raw: MultiaddrConnection
  readonly #outbound: Cipher

  constructor(raw: MultiaddrConnection, inbound: Cipher, outbound: Cipher, checkStart?: StartCheck) {
    super({ remoteAddr: raw.remoteAddr, direction: raw.direction, log: raw.log })
    this.#raw = raw
    this.#outbound = outbound
    let check = checkStart
    raw.addEventListener('message', ({ data }) => {
      if (this.timeline.close !== undefined) return
      const bytes = inbound.apply(data.subarray())
      const fault = check?.(bytes)
      check = undefined
      if (fault === undefined) this.onData(bytes)
      else this.abort(fault)
    })
    raw.addEventListener('drain', () => this.onMuxerDrain())
    raw.addEventListener('close', ({ error }) => {
      inbound[Symbol.dispose]()
      outbound[Symbol.dispose]()
      this.onTransportClosed(check?.(undefined) ?? error)
    })
  }

  sendData(data: Uint8ArrayList): SendResult {
    return { sentBytes: data.byteLength, canSendMore: this.#raw.send(this.#outbound.apply(data.subarray())) }
  }

  sendClose(options?: AbortOptions): Promise<void> {
    return this.#raw.close(options)
  }

  sendReset(error: Error): void {
    this.#raw.abort(error)
  }

  sendPause(): void {
    this.#raw.pause()
  }

  sendResume(): void {
    this.#raw.resume()
  }
}
