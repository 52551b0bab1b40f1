import { setTimeout as sleep } from 'node:timers/promises'
import { openDocument } from './client.ts'

// Adds a line to a document, and prints the document. See server.ts.

const [proxyUrl = 'ws://127.0.0.1:8080', name = 'readme', line = 'Hello'] = process.argv.slice(2)

const provider = openDocument(proxyUrl, name)
await new Promise((resolve) => provider.on('synced', resolve))
const text = provider.document.getText()
text.insert(text.length, `${line}\n`)
while (provider.hasUnsyncedChanges) await sleep(10)
console.log(text.toJSON().trimEnd())
provider.destroy()
provider.document.destroy()
