import { fileURLToPath } from 'node:url'
import { expect, onTestFailed, onTestFinished } from 'vitest'
import type { Machine } from '../machine.ts'

const SCRIPT = fileURLToPath(new URL('host.sh', import.meta.url))

export type Host = Awaited<ReturnType<typeof bootHost>>

/** A host with a real systemd, at the bridge `lan` of the machine. It sees the folder `files` at /mnt. */
export async function bootHost(machine: Machine, name: string, address: string, files: string) {
  const { pid, lines, ended } = await machine.start(`bash '${SCRIPT}' ${name} ${address} '${files}'`)
  let journal = ''
  onTestFailed(() => void process.stderr.write(`${name}:\n${journal}\n`))
  onTestFinished(async () => {
    journal = await run('journalctl --unit billing --lines 40').catch(String)
    await machine.run(`kill ${pid}`)
    await ended
  })

  /** Runs a script as root, which must succeed, and returns its output. */
  const run = (script: string): Promise<string> =>
    machine.run(`nsenter --target ${lines[0]} --net --mount --pid --uts --ipc \\
      env -i -C /root PATH=/usr/sbin:/usr/bin HOME=/root bash -eu -o pipefail -c '${script.replaceAll("'", `'\\''`)}'`)

  await expect.poll(() => lines).toHaveLength(1)
  await expect.poll(() => run('systemctl is-active basic.target')).toBe('active')
  return { run }
}
