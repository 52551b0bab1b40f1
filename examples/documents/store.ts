import { DatabaseSync } from 'node:sqlite'
import type { Document } from '@hocuspocus/server'
import { applyUpdate, encodeStateAsUpdate } from 'yjs'

/** Stands for a database that all servers share. Each save raises the revision of its document. */
export class Store {
  readonly #database: DatabaseSync
  /** The revision that each document in memory is based on. */
  readonly #revisions = new WeakMap<Document, number>()

  constructor(file: string) {
    this.#database = new DatabaseSync(file, { timeout: 5_000 })
    this.#database.exec(`CREATE TABLE IF NOT EXISTS documents (
      name TEXT PRIMARY KEY, revision INTEGER NOT NULL, state BLOB NOT NULL, server INTEGER NOT NULL
    )`)
  }

  /** Merges the stored state into the document. */
  load(document: Document): void {
    const select = this.#database.prepare('SELECT revision, state FROM documents WHERE name = ?')
    const row = select.get(document.name) as { revision: number; state: Uint8Array } | undefined
    if (row !== undefined) applyUpdate(document, row.state)
    this.#revisions.set(document, row?.revision ?? 0)
  }

  /** Returns false, and writes nothing, if another server has saved the document since this one read it. */
  save(document: Document): boolean {
    const revision = (this.#revisions.get(document) ?? 0) + 1
    const upsert = this.#database.prepare(`INSERT INTO documents VALUES (?, ?, ?, ?)
      ON CONFLICT DO UPDATE SET revision = excluded.revision, state = excluded.state, server = excluded.server
      WHERE revision = excluded.revision - 1`)
    if (upsert.run(document.name, revision, encodeStateAsUpdate(document), process.pid).changes === 0)
      return false
    this.#revisions.set(document, revision)
    return true
  }
}
