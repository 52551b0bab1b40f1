import { setTimeout as sleep } from 'node:timers/promises'
import { createClient, startRegistry } from 'rollcall/service'

// Sends one edit to the owner of a document. See server.ts.

const [id = 'readme', edit = ''] = process.argv.slice(2)

await using registry = await startRegistry()
await using documents = createClient(registry, { name: 'Documents', version: '1.0.0' }, { balance: 'owner' })
const send = (): Promise<Response> => documents(`/${id}`, { key: id, method: 'POST', body: edit })

let response = await send()
// 421: the document is just moving to another server, and the edit was not stored.
for (let retries = 0; response.status === 421 && retries < 50; retries++) {
  await sleep(100)
  response = await send()
}
if (!response.ok) throw new Error(`the edit was answered with ${response.status}`)
console.log(await response.text())
