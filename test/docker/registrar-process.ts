import { once } from 'node:events'
import { createRegistrar } from '../../src/docker/index.ts'
import { createRegistry, type CreateRegistryOptions } from '../../src/index.ts'
import { reportEvent, serve } from '../processes/child-protocol.ts'

// A node with a registrar.

const commands = {
  async open(
    options: Pick<CreateRegistryOptions, 'name' | 'cluster' | 'join'>,
    engine: string,
  ): Promise<void> {
    const registry = await createRegistry({ ...options, joinTimeoutMs: 120_000 })
    const registrar = createRegistrar(registry, { engine, leaseMs: 120_000 })
    registrar.on('problem', ({ error: { code, message } }) => reportEvent('problem', { code, text: message }))
    await once(registrar, 'connected')
  },
}

export type RegistrarCommands = typeof commands

serve(commands)
