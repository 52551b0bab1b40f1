import { setTimeout } from 'node:timers/promises'
import { Errors, ServiceBroker } from 'moleculer'
import { serve } from '../../test/processes/child-protocol.ts'
import { brokerOptions } from './moleculer-options.ts'

// A node of Moleculer that behaves as `test/processes/web.ts`. On SIGTERM, Moleculer itself drains it and ends it.

let behaviour = { workMs: 0, status: 200 }

async function answer(): Promise<string> {
  const { workMs, status } = behaviour
  if (workMs > 0) await setTimeout(workMs)
  if (status !== 200) throw new Errors.MoleculerRetryableError(`status ${status}`, status)
  return String(process.pid)
}

const commands = {
  async open(port: number): Promise<void> {
    const broker = new ServiceBroker(brokerOptions(port, []))
    broker.createService({ name: 'web', actions: { answer } })
    await broker.start()
  },

  behave(changes: Partial<typeof behaviour>): void {
    behaviour = { ...behaviour, ...changes }
  },
}

export type MoleculerCommands = typeof commands

serve(commands)
