import { execFile } from 'node:child_process'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundled } from '../support/bundled.ts'
import { ADMIN_TOKEN, type Cluster, type Machine } from './cluster.ts'

export interface ShellRun {
  readonly isOk: boolean
  readonly out: string
  readonly errors: string
}

/** The drill is the service manager of its machines. So `systemctl` only prints its arguments. */
const SYSTEMCTL = '#!/bin/sh\necho "systemctl $*"\n'

/** Installs the commands `rollcall` and `systemctl` for `runShell`. */
export async function installCommands({ folder }: Cluster): Promise<void> {
  const main = fileURLToPath(await bundled(new URL('../../src/cli/main.ts', import.meta.url)))
  const bin = join(folder, 'bin')
  await mkdir(bin, { recursive: true })
  await writeFile(join(bin, 'rollcall'), `#!/bin/sh\nexec '${process.execPath}' '${main}' "$@"\n`, {
    mode: 0o755,
  })
  await writeFile(join(bin, 'systemctl'), SYSTEMCTL, { mode: 0o755 })
}

/**
 * Runs commands in bash on a machine. The machine of the operator asks its node over HTTP, and the others use their console.
 *
 * @param stopsAtError - whether the first command that fails ends the run
 */
export function runShell(
  cluster: Cluster,
  machine: Machine,
  code: string,
  variables: Readonly<Record<string, string>>,
  stopsAtError: boolean,
): Promise<ShellRun> {
  const env = {
    PATH: `${join(cluster.folder, 'bin')}:${process.env['PATH']}`,
    NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
    XDG_RUNTIME_DIR: machine.folder,
    OWNER: 'root',
    SOCKET: join(machine.folder, 'rollcall', `${machine.child.pid}.sock`),
    ...(machine === cluster.ops && { ROLLCALL_URL: machine.url, ROLLCALL_ADMIN_TOKEN: ADMIN_TOKEN }),
    ...variables,
  }
  const [command, ...words] = cluster.lab.on(machine.number)
  const bash = ['bash', '--norc', stopsAtError ? '-ue' : '-u', '-o', 'pipefail', '-c', code]
  return new Promise((resolve) => {
    execFile(command, [...words, ...bash], { env, cwd: machine.folder }, (error, out, errors) =>
      resolve({ isOk: error === null, out, errors }),
    )
  })
}
