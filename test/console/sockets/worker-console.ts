// Opens a console at the default path in the main thread and in two worker threads. Each prints a line.
import { isMainThread, threadId, Worker } from 'node:worker_threads'
import { openConsole } from '../../../src/console/server/console.ts'
import { createRegistry } from '../../../src/registry/create-registry.ts'
import { MemoryNetwork } from '../../../src/testing/memory/network.ts'
import { memoryTransport } from '../../../src/testing/memory/transport.ts'

const transport = memoryTransport(new MemoryNetwork(), { address: '/memory/a' })
await openConsole(await createRegistry({ transport, name: `thread-${threadId}` }))
process.stdout.write('open\n')
if (isMainThread) for (const url of [import.meta.url, import.meta.url]) new Worker(new URL(url)).ref()
