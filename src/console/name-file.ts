import { readFile, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join, relative } from 'node:path'
import { endpoints } from './endpoints.ts'

// A process that hangs cannot tell the name of its node. So in the default folder, a hidden file beside its socket has the name.
// A console works without that file, so none of these functions rejects.

async function atFile<T>(socket: string, use: (path: string) => Promise<T>): Promise<T | undefined> {
  if (relative(dirname(socket), endpoints.defaultFolder()) !== '') return undefined
  const file = `.${basename(socket)}.name`
  return await endpoints
    .inPrivateFolder(dirname(socket), (folder) => use(join(folder, file)))
    .catch(() => undefined)
}

export const writeName = (socket: string, name: string): Promise<void> =>
  atFile(socket, (path) => writeFile(path, name, { mode: 0o600 }))

export const readName = (socket: string): Promise<string | undefined> =>
  atFile(socket, (path) => readFile(path, 'utf8'))

export const removeName = (socket: string): Promise<void> => atFile(socket, (path) => rm(path))
