import { chmod, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { libp2pTransport } from '../../../../src/transports/libp2p/index.ts'
import { IS_WINDOWS, onUnix } from '../../../support/systems.ts'

describe('the identity file', () => {
  let directory: string
  beforeAll(async () => (directory = await mkdtemp(join(tmpdir(), 'rollcall-'))))
  afterAll(() => rm(directory, { recursive: true }))

  const idOf = async (identityFile: string): Promise<string> => (await libp2pTransport({ identityFile })).id

  test('keeps the node id, and is readable by its owner only', async () => {
    const file = join(directory, 'key')
    const id = await idOf(file)
    if (!IS_WINDOWS) expect((await stat(file)).mode & 0o777).toBe(0o600)
    expect(await idOf(file)).toBe(id)
    expect(await idOf(join(directory, 'other'))).not.toBe(id)
    expect(await readdir(directory)).toEqual(['key', 'other'])
  })

  onUnix('symbolic links for ordinary users')(
    'can be a link to a file that does not exist yet, for example on a persistent disk',
    async () => {
      const [file, link] = [join(directory, 'disk'), join(directory, 'link')]
      await symlink(file, link)
      const id = await idOf(link)
      expect(await idOf(link)).toBe(id)
      expect(await idOf(file)).toBe(id)
    },
  )

  test('has one key when it is created several times at once', async () => {
    const file = join(directory, 'race')
    const ids = await Promise.all(Array.from({ length: 8 }, () => idOf(file)))
    expect(new Set(ids).size).toBe(1)
  })

  test.each(['', '\n', 'not a key', 'AAAA', 'CAESQ'])(
    'is refused and never replaced when it is invalid: %j',
    async (text) => {
      const file = join(directory, `broken-${Buffer.from(text).toString('hex')}`)
      await writeFile(file, text, { mode: 0o600 })
      await expect(idOf(file)).rejects.toMatchObject({ code: 'ROLLCALL_IDENTITY_FILE' })
      expect(await readFile(file, 'utf8')).toBe(text)
    },
  )

  onUnix('file modes').each([
    ['0660', 'a volume with fsGroup', ['the users of its group']],
    ['0440', 'a Secret with fsGroup', ['the users of its group']],
    ['0644', 'a Secret', ['all users']],
    ['0400', 'a Secret with defaultMode', []],
  ])('works with mode %s, as in %s, and warns if others can read it', async (mode, _where, readers) => {
    const file = join(directory, `mode-${mode}`)
    const id = await idOf(file)
    await chmod(file, mode)
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    onTestFinished(() => warn.mockRestore())
    expect(await idOf(file)).toBe(id)
    expect((await stat(file)).mode & 0o777).toBe(parseInt(mode, 8))
    expect(warn.mock.calls).toMatchObject(
      readers.map((who) => [
        `identity file ${file} has mode ${mode}, so ${who} could pretend to be this node: run chmod 600 ${file}`,
        { code: 'ROLLCALL_IDENTITY_FILE' },
      ]),
    )
  })

  onUnix('file modes')(
    'is refused when every user can write it, and the error contains the command that fixes it',
    async () => {
      const file = join(directory, 'open')
      await idOf(file)
      await chmod(file, 0o666)
      await expect(idOf(file)).rejects.toMatchObject({
        code: 'ROLLCALL_IDENTITY_FILE',
        message: expect.stringContaining(`run chmod 600 ${file}`) as string,
      })
    },
  )

  test('is refused when its folder is missing, or when the path is a folder', async () => {
    await expect(idOf(join(directory, 'no', 'key'))).rejects.toMatchObject({ code: 'ROLLCALL_IDENTITY_FILE' })
    await expect(idOf(directory)).rejects.toMatchObject({ code: 'ROLLCALL_IDENTITY_FILE' })
  })
})
