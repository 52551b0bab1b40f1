import { cluster } from './cluster.js'

await import('./dist/server/entry.mjs')
await cluster()
