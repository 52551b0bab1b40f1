import { createRegistry, type Registry } from '../../src/index.ts'
import { serve } from '../../test/processes/child-protocol.ts'
import { collectGarbage } from '../services.ts'

// An idle node. It is bundled, like the plain libp2p node that it is compared with.

let registry: Registry

const commands = {
  async open(join: readonly string[]): Promise<readonly string[]> {
    registry = await createRegistry({ join })
    return registry.addresses
  },

  neighbours: () =>
    registry.diagnostics().nodes.filter(({ status, neighbour }) => status === 'up' && neighbour).length,

  framesInSyncs: () =>
    Object.values(registry.diagnostics().syncs).reduce((sum, { frames }) => sum + frames, 0),

  collect: collectGarbage,
}

export type WorkerCommands = typeof commands

serve(commands)
