import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { expect, onTestFinished } from 'vitest'
import { freePort } from '../../support/free-port.ts'

const VERSIONS = '/usr/lib/postgresql'
const BIN = (existsSync(VERSIONS) ? readdirSync(VERSIONS) : [])
  .map((version) => join(VERSIONS, version, 'bin'))
  .find((folder) => existsSync(join(folder, 'initdb')))

export const missingPostgres =
  BIN === undefined ? 'PostgreSQL is not installed (Debian package postgresql)' : undefined

/** Starts an empty database on loopback, until the test ends. */
export async function startPostgres() {
  const folder = mkdtempSync(join(tmpdir(), 'rollcall-postgres-'))
  // It refuses to run as root.
  const user = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined
  if (user !== undefined) chownSync(folder, user.uid, user.gid)
  const options = { ...user, cwd: folder, stdio: 'ignore' } as const
  execFileSync(join(BIN!, 'initdb'), ['-D', folder, '-U', 'test', '-A', 'trust', '--no-sync'], options)
  const database = { host: '127.0.0.1', port: await freePort(), user: 'test', database: 'postgres' }
  const words = ['-D', folder, '-h', database.host, '-p', `${database.port}`, '-k', folder, '-F']
  const pool = new pg.Pool(database).on('error', () => undefined)
  let stop: () => Promise<unknown>
  const start = async () => {
    const server = spawn(join(BIN!, 'postgres'), words, options)
    const ended = once(server, 'exit')
    stop = () => (server.kill('SIGINT'), ended)
    await expect.poll(() => pool.query('SELECT 1')).toBeDefined()
  }
  onTestFinished(async () => {
    await pool.end()
    await stop()
    rmSync(folder, { recursive: true })
  })
  await start()
  return { database, pool, start, stop: () => stop() }
}
