import { execFile } from 'node:child_process'
import { copyFile, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { makeFolder } from './console/fixtures.ts'

/** Makes a self-signed certificate for 127.0.0.1. Its folder has `key.pem`, `cert.pem`, and `ca.pem` as a copy of that. */
export async function makeCertificate(): Promise<{ folder: string; cert: Buffer; key: Buffer }> {
  const folder = await makeFolder()
  const request =
    'req -x509 -newkey ed25519 -nodes -keyout key.pem -out cert.pem -subj /CN=test -addext subjectAltName=IP:127.0.0.1'
  await promisify(execFile)('openssl', request.split(' '), { cwd: folder })
  await copyFile(join(folder, 'cert.pem'), join(folder, 'ca.pem'))
  return {
    folder,
    cert: await readFile(join(folder, 'cert.pem')),
    key: await readFile(join(folder, 'key.pem')),
  }
}
