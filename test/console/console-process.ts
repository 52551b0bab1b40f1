import { writeSync } from 'node:fs'
import type { Socket } from 'node:net'
import { openConsole } from '../../src/console/server/console.ts'
import { createRegistry } from '../../src/registry/create-registry.ts'
import { MemoryNetwork } from '../../src/testing/memory/network.ts'
import { memoryTransport } from '../../src/testing/memory/transport.ts'

// A process with a console at the path in its first argument. It prints `open` when the console is open. After any line
// on its standard input, it prints `hangs` and does so.

const transport = memoryTransport(new MemoryNetwork(), { address: '/memory/a' })
const registry = await createRegistry({ transport, name: 'billing-1', flush: 'eager' })
registry.register({ name: 'Orders', version: '1.2.0' })
await openConsole(registry, { path: process.argv[2], maxBlockMs: 500 })
process.stdout.write('open\n')
process.stdin.once('data', () => {
  writeSync(1, 'hangs\n')
  for (;;);
})
// Only the registry keeps this process alive.
;(process.stdin as Socket).unref()
