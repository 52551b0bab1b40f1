import { createTracker } from '../../../../src/index.ts'
import { serve } from '../../../processes/child-protocol.ts'
import { startSite } from './site.ts'

const commands = {
  async open(cluster: string, join: readonly string[]) {
    const { io, url } = await startSite(await createTracker({ cluster, join }))
    io.on('who', (answer: (name: string) => void) => answer('child'))
    io.on('work', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2))
    return url
  },
}

export type ChildCommands = typeof commands

serve(commands)
