import { createRegistry, type CreateRegistryOptions } from '../../src/index.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import { Program } from './program.ts'

const registry = await createRegistry(JSON.parse(process.argv[2]!) as CreateRegistryOptions)
const program = new Program(registry, (report) => process.send!([report, monotonicNow()]))
process.on('message', ([order, service]: [string, string]) => {
  if (order === 'offer') program.offer(service)
  else if (order === 'look') program.look()
  else void registry.close().then(() => process.exit())
})
process.on('disconnect', () => process.exit())
program.look()
