import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { Agent, createServer, get, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { WebSocket } from 'ws'
import { createRegistry } from '../../../src/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { startStopwatch, timeoutSignal } from '../../support/stopwatch.ts'
import type { Story, Way, Work } from './story.ts'

/** What could be seen from outside. */
export interface Outcome {
  readonly lines: readonly string[]
  readonly errors: string
  /** The signal or the exit code. `hung`: it had to be killed. */
  readonly end: string | number
  /** From the first stop to the end of the process, without the waits for a CPU. */
  readonly stopMs: number
  /** How each piece of work has ended for its client. */
  readonly results: Readonly<Partial<Record<Work, string>>>
  /** The states in which another node has seen the service that was registered during the stop. */
  readonly lateStates: readonly string[]
}

const PROGRAM = fileURLToPath(new URL('program.mjs', import.meta.url))
const HUNG_MS = 20_000
const canBePid1 = process.platform === 'linux' && process.getuid?.() === 0

/** Plays a story with the built package in `folder`. */
export async function play(story: Story, folder: string): Promise<Outcome> {
  await using backend = await startBackend()
  const node = { cluster: CLUSTER, join: backend.address, flush: 'eager' }
  const program = startProgram(story, { story, folder: pathToFileURL(folder).href, node })
  const [first, second] = story.stops
  const line = await program.says(first!.at!)
  const clients = await beginWork(story, line, program.says)
  await sleep(first!.delayMs)
  const elapsedMs = startStopwatch()
  program.stop(first!.way)
  void sleep(story.workMs).then(() => program.send('finish'))
  if (second !== undefined)
    void (second.at === undefined ? sleep(second.delayMs) : program.says(second.at)).then(() =>
      program.stop(second.way),
    )
  const end = await program.ended
  const stopMs = elapsedMs()
  const results = Object.fromEntries(
    await Promise.all(clients.map(async ([work, result]) => [work, await result] as const)),
  )
  return {
    lines: program.lines,
    errors: await program.errors,
    end,
    stopMs,
    results,
    lateStates: backend.lateStates,
  }
}

/** The service that the program calls. Its node also watches the program's services. */
async function startBackend() {
  const server = createServer((_, response) => response.end('ok'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const registry = await createRegistry({ cluster: CLUSTER, flush: 'eager' })
  registry.register({ name: 'Backend', version: '1.0.0' }, { server })
  const lateStates: string[] = []
  registry.subscribe(({ instance }) => instance.name === 'Late' && lateStates.push(instance.state))
  return {
    address: registry.addresses[0],
    lateStates,
    [Symbol.asyncDispose]: async () => {
      await registry.close()
      server.close().closeAllConnections()
    },
  }
}

function startProgram(story: Story, argument: object) {
  const isPid1 = story.isPid1 && canBePid1
  const before = isPid1 ? ['unshare', '--pid', '--fork', '--kill-child'] : []
  const [command, ...args] = [...before, process.execPath, PROGRAM, JSON.stringify(argument)]
  const child = spawn(command, args)
  const lines: string[] = []
  const output = createInterface(child.stdout).on('line', (line) => lines.push(line))
  const limit = timeoutSignal(HUNG_MS)
  limit.addEventListener('abort', () => child.kill('SIGKILL'))
  const ended = once(child, 'close').then(() =>
    limit.aborted ? 'hung' : (child.signalCode ?? child.exitCode!),
  )
  child.stdin.on('error', () => undefined)
  const send = (line: string) => void child.stdin.write(`${line}\n`)
  function raise(signal: NodeJS.Signals): void {
    if (child.exitCode !== null || child.signalCode !== null) return
    try {
      const pid = isPid1
        ? Number(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8'))
        : child.pid!
      if (pid > 0) process.kill(pid, signal)
    } catch {
      // It has just ended.
    }
  }
  return {
    lines,
    errors: text(child.stderr),
    ended,
    send,
    stop: (way: Way) =>
      way === 'signal' ? raise('SIGINT') : way === 'handler' ? raise('SIGTERM') : send(way),
    /** Resolves with the first line that begins so, or with an empty one at the end of the process. */
    says: (start: string) =>
      new Promise<string>((resolve) => {
        const look = () => lines.filter((line) => line.startsWith(start)).forEach((line) => resolve(line))
        output.on('line', look)
        look()
        void ended.then(() => resolve(''))
      }),
  }
}

/** Resolves when the program has accepted all work. */
async function beginWork(story: Story, readyLine: string, says: (start: string) => Promise<string>) {
  if (!readyLine.startsWith('ready')) return []
  const { port, ownPort } = JSON.parse(readyLine.slice('ready '.length)) as { port: number; ownPort: number }
  const host = '127.0.0.1'
  const ask = async (at: number, path: string, keepAlive = false) =>
    (
      (await once(get({ host, port: at, path, agent: new Agent({ keepAlive }) }), 'response')) as [
        IncomingMessage,
      ]
    )[0]
  const bodyOf = (response: Promise<IncomingMessage>) => response.then(text).catch(() => 'cut')
  const clients: (readonly [Work, Promise<string>])[] = []
  for (const work of story.work) {
    if (work === 'request' || work === 'own-server') {
      clients.push([work, bodyOf(ask(work === 'request' ? port : ownPort, `/${work}`))])
      await says(`${work} accepted`)
    } else if (work === 'stream') clients.push([work, bodyOf(Promise.resolve(await ask(port, '/stream')))])
    else if (work === 'kept') await bodyOf(ask(port, '/quick', true))
    else if (work === 'unused')
      await once(
        connect(port, host)
          .on('error', () => undefined)
          .resume(),
        'connect',
      )
    else if (work === 'page') {
      const page = new WebSocket(`ws://${host}:${port}`).on('error', () => undefined)
      clients.push([work, new Promise((resolve) => page.on('close', (code) => resolve(String(code))))])
      await once(page, 'open')
    }
  }
  return clients
}
