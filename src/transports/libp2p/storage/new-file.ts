import { open } from 'node:fs/promises'

/** Creates a file that only its owner can read, and waits until the text is on the disk. Rejects with the error of `node:fs`. */
export async function writeNewFile(path: string, text: string): Promise<void> {
  const file = await open(path, 'wx', 0o600)
  try {
    await file.writeFile(text)
    await file.sync().catch((error: unknown) => {
      // `node --permission` forbids it, whatever its flags. The system then writes the text a few seconds later.
      if ((error as NodeJS.ErrnoException).code !== 'ERR_ACCESS_DENIED') throw error
    })
  } finally {
    await file.close()
  }
}
