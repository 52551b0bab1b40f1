import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { Agent, createServer, get, type IncomingMessage } from 'node:http'
import * as http2 from 'node:http2'
import { connect } from 'node:net'
import { createInterface } from 'node:readline'
import { buffer, text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { Client, credentials } from '@grpc/grpc-js'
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
  /** The same with those waits. A timer runs on during them, so an idle machine would need between the two. */
  readonly wallMs: number
  /** How each piece of work has ended for its client. */
  readonly results: Readonly<Partial<Record<Work, string>>>
  /** The states in which another node has seen the service that was registered during the stop. */
  readonly lateStates: readonly string[]
}

type Ports = Record<'service' | 'own' | 'handlers' | 'http2' | 'grpc' | 'proxy', number>

const PROGRAM = fileURLToPath(new URL('program.mjs', import.meta.url))
const HUNG_MS = 20_000
/** More than the buffers of two sockets hold. */
const DOWNLOAD_BYTES = 20_000_000
const canBePid1 = process.platform === 'linux' && process.getuid?.() === 0

/** Plays a story with the built package in `folder`. */
export async function play(story: Story, folder: string): Promise<Outcome> {
  const mayFinish = Promise.withResolvers()
  await using backend = await startBackend(mayFinish.promise)
  const node = { cluster: CLUSTER, join: backend.address, flush: 'eager' }
  const program = startProgram(story, {
    story,
    folder: pathToFileURL(folder).href,
    node,
    downloadBytes: DOWNLOAD_BYTES,
  })
  const [first, second] = story.stops
  const line = await program.says(first!.at!)
  const clients = await beginWork(story, line, program.says, mayFinish.promise)
  await sleep(first!.delayMs)
  const [stoppedAt, elapsedMs] = [performance.now(), startStopwatch()]
  program.stop(first!.way)
  mayFinish.resolve(sleep(story.workMs).then(() => program.send('finish')))
  if (second !== undefined)
    void (second.at === undefined ? sleep(second.delayMs) : program.says(second.at)).then(() =>
      program.stop(second.way),
    )
  const end = await program.ended
  const [stopMs, wallMs] = [elapsedMs(), performance.now() - stoppedAt]
  const results = Object.fromEntries(
    await Promise.all(clients.map(async ([work, result]) => [work, await result] as const)),
  )
  return {
    lines: program.lines,
    errors: await program.errors,
    end,
    stopMs,
    wallMs,
    results,
    lateStates: backend.lateStates,
  }
}

/** The service that the program calls. Its node also watches the program's services. */
async function startBackend(mayFinish: Promise<void>) {
  const server = createServer(({ url }, response) => {
    if (url !== '/slow') return void response.end('ok')
    response.write('o')
    void mayFinish.then(() => response.end('k'))
  })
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
async function beginWork(
  story: Story,
  readyLine: string,
  says: (start: string) => Promise<string>,
  mayFinish: Promise<void>,
) {
  if (!readyLine.startsWith('ready')) return []
  const { service: port, ...ports } = JSON.parse(readyLine.slice('ready '.length)) as Ports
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
      clients.push([work, bodyOf(ask(work === 'request' ? port : ports.own, `/${work}`))])
      await says(`${work} accepted`)
    } else if (work === 'stream') clients.push([work, bodyOf(Promise.resolve(await ask(port, '/stream')))])
    else if (work === 'proxy') clients.push([work, bodyOf(Promise.resolve(await ask(ports.proxy, '/slow')))])
    else if (work === 'download') {
      const response = (await ask(port, '/download', true)).on('error', () => undefined)
      const read = mayFinish.then(() => buffer(response))
      clients.push([
        work,
        read.then(
          ({ length }) => (length === DOWNLOAD_BYTES ? 'ok' : 'cut'),
          () => 'cut',
        ),
      ])
    } else if (work === 'answered' || work === 'endless') await bodyOf(ask(ports.handlers, `/${work}`))
    else if (work === 'half-open') clients.push([work, (await openSession(ports.http2, says)).result])
    else if (work === 'abandoned') {
      const request = get({ host, port: ports.handlers, path: '/abandoned', agent: false }).on(
        'error',
        () => undefined,
      )
      await says('abandoned accepted')
      request.destroy()
    } else if (work === 'http2') {
      const session = http2.connect(`http://${host}:${ports.http2}`).on('error', () => undefined)
      clients.push([work, text(session.request()).catch(() => 'cut')])
      await says('http2 accepted')
    } else if (work === 'grpc') {
      clients.push([work, callGrpc(`${host}:${ports.grpc}`)])
      await says('grpc accepted')
    } else if (work === 'kept') await bodyOf(ask(port, '/quick', true))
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

/** An idle session of HTTP/2, whose client keeps its side open until the program has ended. */
async function openSession(port: number, says: (start: string) => Promise<string>) {
  const [SETTINGS, GOAWAY] = [
    Buffer.from('000000040000000000', 'hex'),
    Buffer.from('000008070000000000', 'hex'),
  ]
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => undefined)
  const received: Buffer[] = []
  socket.on('data', (chunk: Buffer) => received.push(chunk)).write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
  socket.write(SETTINGS)
  await once(socket, 'data')
  const result = says('never said').then(() => {
    socket.destroy()
    return Buffer.concat(received).includes(GOAWAY) ? 'GOAWAY' : 'cut'
  })
  return { result }
}

/** The client stays open, so its connection must not hold up the stop. */
function callGrpc(address: string): Promise<string> {
  const client = new Client(address, credentials.createInsecure(), { 'grpc.enable_http_proxy': 0 })
  return new Promise((resolve) =>
    client.makeUnaryRequest(
      '/Subject/Work',
      (name: string) => Buffer.from(name),
      String,
      'pay',
      (_, answer) => resolve(answer ?? 'cut'),
    ),
  )
}
