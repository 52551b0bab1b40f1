import { runProgram } from './program.ts'

/** The interval stands for a pool of connections. `stopOn` starts a registry whose drain awaits `work`. */
const program = (body: string) => `
  import { setTimeout as sleep } from 'node:timers/promises'
  import { createRegistry } from 'rollcall'
  const pool = setInterval(() => {}, 1000)
  const raise = (signal = 'SIGTERM') => process.kill(process.pid, signal)
  const never = () => new Promise(() => {})
  async function stopOn(signals, work = () => {}, graceMs = 60000) {
    const registry = await createRegistry()
    const until = async () => { await work(); console.log('drained') }
    return { registry, done: registry.shutdown({ signals, settleMs: 0, graceMs, until }) }
  }
  ${body}`

export const run = (body: string, before?: string[]) => runProgram(program(body), before)
