import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createRegistry } from '../../src/index.ts'
import { serve } from '../../test/processes/child-protocol.ts'
import type { Cluster } from './backend.ts'
import { CASES } from './cases.ts'

// The service `web`. It answers the requests of `CASES` at once, and any other path as the small GET.

const answers = new Map(
  Object.values(CASES).map((each) => [each.path, { ...each, bytes: Buffer.alloc(each.answerBytes, 'a') }]),
)
const small = answers.get(CASES['a small GET'].path)

// Without a time-out, a connection stays open while its client waits for its next turn.
const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
  const { body, bytes } = answers.get(request.url ?? '') ?? small ?? {}
  if (body === undefined) return void response.end(bytes)
  let received = 0
  request.on('data', (chunk: Buffer) => (received += chunk.length))
  request.on('end', () => response.end(received === body.length ? bytes : undefined))
})

const commands = {
  async open(cluster: Cluster): Promise<void> {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const registry = await createRegistry(cluster)
    const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    registry.register({ name: 'web', version: '1.0.0', address })
  },
}

export type ServerCommands = typeof commands

serve(commands)
