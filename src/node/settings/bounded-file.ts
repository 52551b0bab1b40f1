import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { isatty } from 'node:tty'

/** Room for tens of thousands of routes. */
const MAX_FILE_MIB = 4

/** Reads settings from a file, a pipe or a terminal. Throws as `readFileSync`, and for a device or too many bytes. */
export function readBoundedFile(path: string): Buffer {
  const file = openSync(path, 'r')
  try {
    return readToEnd(file)
  } finally {
    closeSync(file)
  }
}

function readToEnd(file: number): Buffer {
  const stats = fstatSync(file)
  if (stats.isBlockDevice() || (stats.isCharacterDevice() && !isatty(file)))
    throw new Error('it is a device, but must be a file or a pipe')
  const buffer = Buffer.alloc(16_384)
  const chunks: Buffer[] = []
  // A pipe does not tell its size.
  for (let size = 0; size <= MAX_FILE_MIB * 2 ** 20;) {
    const count = readSync(file, buffer)
    if (count === 0) return Buffer.concat(chunks)
    chunks.push(Buffer.from(buffer.subarray(0, count)))
    size += count
  }
  throw new Error(`it is too large. A settings file must have at most ${MAX_FILE_MIB} MiB`)
}
