import { execFile } from 'node:child_process'
import { copyFile, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { makeFolder } from '../console/fixtures.ts'
import { isProgramMissing } from './programs.ts'

/** `mustSkip` for tests that call `makeCertificate`. */
export const isOpensslMissing = (skipped: string): boolean => isProgramMissing('openssl', skipped)

/**
 * Makes a self-signed certificate. Its folder has `key.pem`, `cert.pem`, and `ca.pem` as a copy of that.
 *
 * @param names - whom it is for, such as `DNS:mail.example,IP:127.0.0.2`
 */
export async function makeCertificate(
  names = 'IP:127.0.0.1',
): Promise<{ folder: string; cert: Buffer; key: Buffer }> {
  const folder = await makeFolder()
  // RSA, because the `openssl` of macOS is LibreSSL, whose older versions have no Ed25519.
  const request = 'req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=test -addext'
  await promisify(execFile)('openssl', [...request.split(' '), `subjectAltName=${names}`], { cwd: folder })
  await copyFile(join(folder, 'cert.pem'), join(folder, 'ca.pem'))
  return {
    folder,
    cert: await readFile(join(folder, 'cert.pem')),
    key: await readFile(join(folder, 'key.pem')),
  }
}
