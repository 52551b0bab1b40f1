import { spawn, type ChildProcessByStdio } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { firstMissing } from '../support/programs.ts'

export type EngineKind = 'docker' | 'podman'

const SCRIPT = fileURLToPath(new URL('../../examples/docker-proxy/engine.sh', import.meta.url))

const MAX_COMMAND_MS = 150_000

/** Why this engine cannot run on this machine. Undefined if it can. */
export function whyNoEngine(kind: EngineKind): string | undefined {
  if (process.getuid?.() !== 0) return 'a container engine needs root'
  const missing = firstMissing(['docker', 'dockerd', 'busybox', 'ip', kind])
  return missing && `${missing} is missing (Debian's packages docker.io, podman, busybox-static and iproute2)`
}

/** Docker or Podman in namespaces of its own. It ends with this process. */
export class RealEngine implements AsyncDisposable {
  readonly kind: EngineKind
  readonly folder: string
  readonly #shell: ChildProcessByStdio<Writable, Readable, null>
  readonly #lines: AsyncIterator<string, undefined>
  readonly #ended: Promise<unknown>

  private constructor(kind: EngineKind, folder: string, env: NodeJS.ProcessEnv) {
    this.kind = kind
    this.folder = folder
    this.#shell = spawn('bash', [SCRIPT, folder, 'bash'], {
      env: { ...env, ENGINE: kind },
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#shell.stdin.on('error', () => undefined)
    this.#lines = createInterface({ input: this.#shell.stdout })[Symbol.asyncIterator]()
    this.#ended = once(this.#shell, 'exit')
  }

  static async start(kind: EngineKind, env = process.env): Promise<RealEngine> {
    const engine = new RealEngine(kind, await mkdtemp(join(tmpdir(), 'rollcall-engine-')), env)
    await engine.run('true')
    return engine
  }

  get address(): string {
    return `unix://${this.folder}/engine.sock`
  }

  /** Runs a line of shell beside the engine, one at a time. Resolves with its output. */
  async run(line: string): Promise<string> {
    this.#shell.stdin.write(`(set -e; ${line}) </dev/null 2>&1; echo "exit $?"\n`)
    const output: string[] = []
    // The end of the shell ends the engine, and this loop.
    const timer = setTimeout(() => this.#shell.kill('SIGKILL'), MAX_COMMAND_MS)
    for (;;) {
      const { value = 'exit of the engine, or no answer in time' } = await this.#lines.next()
      if (value.startsWith('exit ')) clearTimeout(timer)
      if (value === 'exit 0') return output.join('\n')
      if (value.startsWith('exit ')) throw new Error(`${line}: ${value}\n${output.join('\n')}`)
      output.push(value)
    }
  }

  /** Starts a web server with the labels of the service `web`. */
  async startWeb(name: string, flags = ''): Promise<void> {
    const labels = '-l rollcall.name=web -l rollcall.version=1.0.0 -l rollcall.port=80'
    await this.run(`docker run -d --name ${name} ${labels} ${flags} busybox httpd -f`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#shell.stdin.end()
    await this.#ended
    await rm(this.folder, { recursive: true })
  }
}
