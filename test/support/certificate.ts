import { generateKeyPairSync, randomUUID, sign, X509Certificate } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { makeFolder } from '../console/fixtures.ts'

/** A value in DER, the encoding of certificates: its tag, its length and its parts. */
function der(tag: number, ...parts: readonly (Buffer | string)[]): Buffer {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)))
  const { length } = body
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255]
  return Buffer.concat([Buffer.of(tag, ...size), body])
}
const sequence = (...parts: readonly Buffer[]): Buffer => der(0x30, ...parts)

const VERSION_3 = der(0xa0, der(0x02, Buffer.of(2)))
const SERIAL = der(0x02, Buffer.of(1))
const ED25519 = sequence(der(0x06, Buffer.of(43, 101, 112)))
const COMMON_NAME = der(0x06, Buffer.of(85, 4, 3))
const ALT_NAMES = der(0x06, Buffer.of(85, 29, 17))
const ALWAYS = sequence(der(0x17, '200101000000Z'), der(0x18, '99991231235959Z'))

const altName = (name: string): Buffer =>
  name.startsWith('DNS:')
    ? der(0x82, name.slice(4))
    : der(0x87, Buffer.from(name.slice(3).split('.').map(Number)))

/**
 * Makes a self-signed certificate, as in RFC 5280. Node has no function for that, and `npm test` must not need
 * `openssl`. Its folder has `key.pem`, `cert.pem`, and `ca.pem` as a copy of that.
 *
 * @param names - whom it is for, such as `DNS:mail.example,IP:127.0.0.2`
 */
export async function makeCertificate(
  names = 'IP:127.0.0.1',
): Promise<{ folder: string; cert: Buffer; key: Buffer }> {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519')
  const owner = sequence(der(0x31, sequence(COMMON_NAME, der(0x0c, randomUUID()))))
  const extensions = der(
    0xa3,
    sequence(sequence(ALT_NAMES, der(0x04, sequence(...names.split(',').map(altName))))),
  )
  const spki = publicKey.export({ type: 'spki', format: 'der' })
  const body = sequence(VERSION_3, SERIAL, ED25519, owner, ALWAYS, owner, spki, extensions)
  const signed = sequence(body, ED25519, der(0x03, Buffer.of(0), sign(null, body, privateKey)))
  const cert = Buffer.from(new X509Certificate(signed).toString())
  const key = Buffer.from(privateKey.export({ type: 'pkcs8', format: 'pem' }))
  const folder = await makeFolder()
  for (const [name, text] of Object.entries({ key, cert, ca: cert }))
    await writeFile(join(folder, `${name}.pem`), text)
  return { folder, cert, key }
}
