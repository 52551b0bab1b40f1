import { constants, type Stats } from 'node:fs'
import { mkdir, open, realpath, stat, type FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { codeOf, pathError, statOf, untrusted } from './path-errors.ts'

const WRITABLE_BY_OTHERS = 0o022
const WRITABLE_BY_GROUP = 0o020
/** In such a folder, only the owner of a file can rename or delete it. */
const STICKY = 0o1000

const OWN_UID = process.getuid?.() ?? 0

export const isTrusted = ({ uid }: Stats): boolean => uid === OWN_UID || uid === 0

/** `$XDG_RUNTIME_DIR/rollcall`, or `rollcall-<uid>` in the system's temporary folder. */
export function defaultFolder(): string {
  const runtime = process.env['XDG_RUNTIME_DIR']
  return runtime === undefined || runtime === ''
    ? join(tmpdir(), `rollcall-${OWN_UID}`)
    : join(runtime, 'rollcall')
}

export const isDefaultFolder = (folder: string): boolean => resolve(folder) === resolve(defaultFolder())

/** Returns the default folder, and creates it if there is none. */
export async function createDefaultFolder(): Promise<string> {
  const folder = defaultFolder()
  await mkdir(folder, { mode: 0o700 }).catch(async (error: unknown) => {
    if (codeOf(error) !== 'EEXIST')
      throw pathError(folder, `cannot create this folder (${codeOf(error)})`, error)
    // If this fails, the check of the folder refuses it.
    await closeToGroup(folder).catch(() => undefined)
  })
  return folder
}

/** With `fsGroup`, Kubernetes opens everything on a volume to the group, each time that it mounts the volume. */
async function closeToGroup(folder: string): Promise<void> {
  await using handle = await openFolder(folder)
  const { uid, mode } = await handle.stat()
  if (uid === OWN_UID && (mode & WRITABLE_BY_OTHERS) === WRITABLE_BY_GROUP) await handle.chmod(0o700)
}

/**
 * Checks that no other user can change what is in the folder. Then calls `use` with a path to it that no other user can
 * redirect. That path is valid until `use` settles.
 *
 * On Linux, the default folder is reached through a descriptor, which stays with the folder when somebody renames it. So
 * it may be below a folder that everybody can change, such as an `emptyDir` of Kubernetes.
 *
 * Rejects with `ROLLCALL_CONSOLE_PATH` or `ROLLCALL_CONSOLE_UNTRUSTED`.
 */
export async function inPrivateFolder<T>(folder: string, use: (safePath: string) => Promise<T>): Promise<T> {
  // Under `node --permission`, the right to write a folder does not cover its path below /proc.
  const canHold = process.platform === 'linux' && !('permission' in process) && isDefaultFolder(folder)
  await using handle = canHold ? await openFolder(folder).catch(() => undefined) : undefined
  const held = `/proc/self/fd/${handle?.fd}`
  // Some sandboxes have no /proc.
  const stats = handle && (await stat(held).catch(() => undefined))
  if (stats === undefined) await checkFolder(folder)
  else checkPrivate(folder, stats)
  return await use(stats === undefined ? folder : held)
}

const openFolder = (folder: string): Promise<FileHandle> =>
  open(folder, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW)

async function checkFolder(folder: string): Promise<void> {
  const stats = await statOf(folder)
  if (stats === undefined) throw pathError(folder, 'must be an existing folder')
  const isLink = stats.isSymbolicLink()
  const target = isLink ? await stat(folder).catch(() => undefined) : stats
  if (target === undefined) throw pathError(folder, 'must not be a link to a missing folder')
  if (!target.isDirectory()) throw pathError(folder, 'must be a folder')
  // The owner of a link can point it elsewhere at any time, so the link itself must be trusted too.
  if (!isTrusted(stats)) throw untrusted(folder, 'must belong to this user or root')
  checkPrivate(folder, target)
  // A folder that was no link may have become one since, so its own name is not resolved.
  await checkParents(folder, isLink ? dirname(await realpath(folder)) : await realpath(dirname(folder)))
}

function checkPrivate(folder: string, stats: Stats): void {
  if (!isTrusted(stats)) throw untrusted(folder, 'must belong to this user or root')
  if ((stats.mode & WRITABLE_BY_OTHERS) !== 0) throw untrusted(folder, 'must not be writable by others')
}

/**
 * Checks that no other user can replace the folder. Who can write to a folder above it can rename the next one, unless
 * the sticky bit is set, as in `/tmp`.
 */
async function checkParents(folder: string, parent: string): Promise<void> {
  const stats = await stat(parent).catch((error: unknown) => {
    const cure = 'Under node --permission, allow the folders above it with --allow-fs-read'
    throw pathError(folder, `cannot check who may change ${parent} (${codeOf(error)}). ${cure}`, error)
  })
  const isReplaceable = (stats.mode & WRITABLE_BY_OTHERS) !== 0 && (stats.mode & STICKY) === 0
  if (isReplaceable || !isTrusted(stats)) {
    throw untrusted(folder, `must be where no other user can replace it: others can change ${parent}`)
  }
  if (dirname(parent) !== parent) await checkParents(folder, dirname(parent))
}
