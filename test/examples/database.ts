import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { onTestFinished } from 'vitest'

/** An empty database that the test shares with its examples. It is deleted after the test. */
export function temporaryDatabase(): { file: string; database: DatabaseSync } {
  const folder = mkdtempSync(join(tmpdir(), 'rollcall-example-'))
  const file = join(folder, 'shared.db')
  const database = new DatabaseSync(file, { timeout: 5_000 })
  // So the reads of the test delay no write.
  database.exec('PRAGMA journal_mode = WAL')
  onTestFinished(() => {
    database.close()
    rmSync(folder, { recursive: true, force: true })
  })
  return { file, database }
}
