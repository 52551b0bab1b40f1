import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { defineService } from 'rollcall'
import { serve, startRegistry } from 'rollcall/service'

// Numbers the edits of documents. Each document has one owner, which keeps its last number in memory.
// The folder stands for a database that all servers share.
//
//   ROLLCALL_LISTEN=127.0.0.1:7400 node examples/documents/server.ts ./edits
//   ROLLCALL_JOIN=127.0.0.1:7400 node examples/documents/server.ts ./edits 1.0.1
//   ROLLCALL_JOIN=127.0.0.1:7400 node examples/documents/edit.ts readme 'Hello'

const [folder = 'edits', version = '1.0.0'] = process.argv.slice(2)
mkdirSync(folder, { recursive: true })

const Documents = defineService({ name: 'Documents', version })
const registry = await startRegistry()
const owns = (key: string): boolean => registry.owns(Documents, undefined, { key })

const lastNumbers = new Map<string, number>()
// A document that has moved away may come back with more edits.
registry.watch(Documents).subscribe(() => {
  for (const id of lastNumbers.keys()) if (!owns(id)) lastNumbers.delete(id)
})

await serve(registry, Documents, async (request, response) => {
  const id = /^\/([\w-]{1,100})$/.exec(request.url ?? '')?.[1]
  if (id === undefined) return void response.writeHead(404).end()
  const edit = await text(request)
  // The caller may know of a change before this node does, or after it. 421 tells it to try again.
  const number = owns(id) ? store(id, edit) : undefined
  if (number === undefined) response.writeHead(421).end()
  else response.end(JSON.stringify({ number, server: process.pid }))
})
console.log(`server ${process.pid} is ready`)

// A job for one node: it runs on the owner of its name.
setInterval(() => {
  if (owns('job:report')) console.log(`reporting on ${process.pid}`)
}, 1_000).unref()

/** Returns the number of the edit. Undefined if another server has just used that number. */
function store(id: string, edit: string): number | undefined {
  const pathOf = (number: number): string => join(folder, `${id}.${number}`)
  let last = lastNumbers.get(id)
  if (last === undefined) for (last = 0; existsSync(pathOf(last + 1));) last++
  try {
    // Two owners can overlap, so the store must refuse a number that exists, as a unique index does.
    writeFileSync(pathOf(last + 1), edit, { flag: 'wx' })
  } catch (error) {
    lastNumbers.delete(id)
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return undefined
    throw error
  }
  lastNumbers.set(id, last + 1)
  return last + 1
}
