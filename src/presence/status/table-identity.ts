import { createHash } from 'node:crypto'

/**
 * Shows which tables the writers of a presence fill. The name of a table does not, because two applications may each have a table
 * `last_seen` in their own database. The fields are hashes, or null while they are unknown.
 */
export type TableIdentity = {
  /** The database and the schema. If two places differ, so do the tables. */
  readonly place: string | null
  /** The same, and the database server. If two instances are equal, so are the tables. */
  readonly instance: string | null
}

export const UNKNOWN_TABLE: TableIdentity = { place: null, instance: null }

const hashOf = (parts: readonly (string | null)[]): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('base64url').slice(0, 16)

export const identityOf = (server: string, database: string, schema: string): TableIdentity => ({
  place: hashOf([database, schema]),
  instance: hashOf([server, database, schema]),
})

/** The writers of one presence that use the same name have one candidacy, even if their databases differ. */
export function combined(identities: readonly TableIdentity[]): TableIdentity {
  const instances = [...new Set(identities.map(({ instance }) => instance))].sort()
  const places = [...new Set(identities.map(({ place }) => place))]
  return {
    place: places.length === 1 ? (places[0] ?? null) : null,
    instance: instances.includes(null) ? null : hashOf(instances),
  }
}

export const isSameTable = (a: TableIdentity, b: TableIdentity): boolean =>
  a.instance !== null && a.instance === b.instance

/** A database server that has restarted looks like another one, to a writer that has asked before. */
export const mayHaveRestarted = (a: TableIdentity, b: TableIdentity): boolean =>
  a.place !== null && a.place === b.place && a.instance !== b.instance
