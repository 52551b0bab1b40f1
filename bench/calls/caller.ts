import { serve } from '../../test/processes/child-protocol.ts'
import { importBuilt } from './built.ts'
import { CASES, type Case, type CaseName } from './cases.ts'
import { CLIENTS, type ClientName, type Send, type Target } from './clients.ts'

// A process with one client, which so pays for its own garbage. It runs as a bundle, so that no TypeScript loader affects the figures.

export interface Turn {
  readonly calls: number
  /** Of all threads of the process. */
  readonly cpuMs: number
}

let send: Send | undefined

async function call(request: Case): Promise<void> {
  const bytes = (await send?.(request))?.byteLength
  if (bytes !== request.answerBytes) throw new Error(`${request.path}: an answer of ${bytes} bytes`)
}

/** `work` resolves with the number of its calls. */
async function measure(work: () => Promise<number>): Promise<Turn> {
  const before = process.cpuUsage()
  const calls = await work()
  const { user, system } = process.cpuUsage(before)
  return { calls, cpuMs: (user + system) / 1_000 }
}

const callWhile = (request: Case, goesOn: () => boolean): Promise<Turn> =>
  measure(async () => {
    let calls = 0
    const caller = async (): Promise<void> => {
      for (; goesOn(); calls++) await call(request)
    }
    await Promise.all(Array.from({ length: request.callers }, caller))
    return calls
  })

const commands = {
  async open(client: ClientName, target: Target): Promise<void> {
    // Also for the clients that need no node. A large download costs more in a process that has one, with any client.
    const registry = await (await importBuilt(target.project, 'index')).createRegistry(target.cluster)
    await registry.waitFor('web', undefined, { timeoutMs: 60_000 })
    send = await CLIENTS[client](target, registry)
  },

  callFor(name: CaseName, ms: number): Promise<Turn> {
    const endAt = performance.now() + ms
    return callWhile(CASES[name], () => performance.now() < endAt)
  },

  /** Starts `size` small GETs at once, and repeats that until it has made `calls`. */
  burst: (size: number, calls: number): Promise<Turn> =>
    measure(async () => {
      let done = 0
      for (; done < calls; done += size)
        await Promise.all(Array.from({ length: size }, () => call(CASES['a small GET'])))
      return done
    }),
}

export type CallerCommands = typeof commands

serve(commands)
