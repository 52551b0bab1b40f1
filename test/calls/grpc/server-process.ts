import { createRegistry, type CreateRegistryOptions } from '../../../src/index.ts'
import { serve } from '../../processes/child-protocol.ts'
import { listen } from './echo.ts'

// A gRPC server that registers itself, and answers with its name. On SIGTERM, it drains before it ends.

const commands = {
  async open(
    options: Pick<CreateRegistryOptions, 'name' | 'cluster' | 'join'>,
    version: string,
  ): Promise<void> {
    const { server, address } = await listen((_, answer) => answer(null, options.name))
    const registry = await createRegistry({ ...options, flush: 'eager' })
    registry.register({ name: 'Echo', version, address }, { server })
    void registry.shutdown({ signals: ['SIGTERM'], graceMs: 600_000 })
  },
}

export type GrpcCommands = typeof commands

serve(commands)
