import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, onTestFailed, onTestFinished } from 'vitest'
import { emptyFolder, USER_ENV, writeFiles } from '../install/project.ts'

const TOOLS = process.env['ROLLCALL_TEST_TOOLS']!
const NO_TELEMETRY = {
  DO_NOT_TRACK: '1',
  NEXT_TELEMETRY_DISABLED: '1',
  NUXT_TELEMETRY_DISABLED: '1',
  ASTRO_TELEMETRY_DISABLED: '1',
  DENO_NO_UPDATE_CHECK: '1',
  PM2_DISABLE_VERSION_CHECK: 'true',
  PM2_DISCRETE_MODE: 'true',
  npm_config_update_notifier: 'false',
}

export type Machine = Awaited<ReturnType<typeof startMachine>>

/**
 * A folder with these files, the installed package and the tools. Its commands share a network with only loopback, and
 * their own process ids. So recipes keep their ports, and even a daemon ends with the test.
 */
export async function startMachine(files: Record<string, string>, tools = TOOLS) {
  const folder = await mkdtemp(join(tools, 'app-'))
  await writeFiles(folder, files)
  const env = {
    ...NO_TELEMETRY,
    NO_COLOR: '1',
    HOME: await emptyFolder(),
    APP: folder,
    PATH: `${tools}/node_modules/.bin:${USER_ENV['PATH']}`,
  }
  const flags = ['--net', '--pid', '--mount-proc', '--kill-child']
  // The shell collects orphans while it waits for `cat`.
  const holder = spawn('unshare', [...flags, 'sh', '-ec', 'ip link set lo up; echo; cat; exit'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const gone = once(holder, 'exit')
  onTestFinished(async () => {
    holder.stdin.end()
    await gone
    await rm(folder, { recursive: true })
  })
  await Promise.race([once(holder.stdout, 'data'), gone])
  expect(holder.exitCode, 'these tests need root and iproute2').toBeNull()
  const enter = [
    `--target=${holder.pid}`,
    '--net',
    '--mount',
    `--pid=/proc/${holder.pid}/ns/pid_for_children`,
  ]

  function launch(script: string) {
    const child = spawn('nsenter', [...enter, 'setsid', 'bash', '-ec', `cd "$APP"; ${script}`], { env })
    const lines: string[] = []
    let log = ''
    createInterface({ input: child.stdout }).on('line', (line) => lines.push(line))
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (log += String(data)))
    return { child, lines, log: () => `$ ${script}\n${log.slice(-5_000)}` }
  }

  /** Runs a script that must succeed, and returns its output. */
  async function run(script: string): Promise<string> {
    const { child, lines, log } = launch(script)
    const [code] = await once(child, 'close')
    expect(code, log()).toBe(0)
    return lines.join('\n')
  }

  /** Starts a command as the leader of a process group. `ended` gives its exit code or signal. */
  async function start(command: string) {
    const { child, lines, log } = launch(`echo $$; exec env ${command}`)
    onTestFailed(() => void process.stderr.write(log()))
    const ended = once(child, 'exit').then(([code, signal]) => code ?? signal)
    await once(child.stdout, 'data')
    return { pid: Number(lines.shift()), lines, log, ended }
  }

  return { run, start, write: (more: Record<string, string>) => writeFiles(folder, more) }
}
