import { createHash } from 'node:crypto'
import { readFileSync, readlinkSync, statfsSync } from 'node:fs'

/** Where a process runs. A field is absent if the system does not tell. */
export type Machine = {
  /** Equal for all processes of one running Linux, also those in containers. On other systems, the name of the system. */
  readonly kernel?: string
  /** The network namespace. It is unique only within one kernel. */
  readonly namespace?: string
}

const BOOT_ID = '/proc/sys/kernel/random/boot_id'
/** The type of the file system /proc, see statfs(2). */
const PROC_SUPER_MAGIC = 0x9fa0

function readKernel(): string | undefined {
  if (process.platform !== 'linux') return process.platform
  // LXC mounts a file with an invented id there. A Docker container inside it sees the real one.
  if (statfsSync(BOOT_ID).type !== PROC_SUPER_MAGIC) return undefined
  return createHash('sha256').update(readFileSync(BOOT_ID)).digest('hex').slice(0, 16)
}

function orUndefined(read: () => string | undefined): string | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}

let machine: Machine | undefined

/** Asks the system once. Never throws. */
export function thisMachine(): Machine {
  if (machine !== undefined) return machine
  const [kernel, namespace] = [readKernel, () => readlinkSync('/proc/self/ns/net')].map(orUndefined)
  return (machine = {
    ...(kernel !== undefined && { kernel }),
    ...(namespace !== undefined && { namespace }),
  })
}
