import { lstat, mkdir, mkdtemp, readFile, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { encodeState } from '../../../../src/transports/libp2p/storage/state-file.ts'
import { StateSaver } from '../../../../src/transports/libp2p/storage/state-saver.ts'
import { fakePeers } from './state-peers.ts'
import { onUnix } from '../../../support/systems.ts'

test('a file that cannot be written is written later, although no peer has changed', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const path = join(folder, 'missing', 'state')
  const peers = await fakePeers(1)
  const failures: string[] = []
  const written = vi.fn()
  const failed = (cause: string): void => void failures.push(cause)
  const saver = new StateSaver(path, 'rollcall', { peers: () => peers, failed, written })
  await saver.load()
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())

  saver.changed()
  vi.runOnlyPendingTimers()
  await vi.waitUntil(() => failures.length > 0, { timeout: 30_000 })
  expect(failures).toEqual(['unwritable'])
  await mkdir(join(folder, 'missing'))
  vi.runOnlyPendingTimers()
  await vi.waitUntil(() => written.mock.calls.length > 0, { timeout: 30_000 })
  expect(await readFile(path, 'utf8')).toBe(encodeState('rollcall', peers))
})

onUnix('symbolic links for ordinary users')(
  'a link to a file that does not exist yet stays a link',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 'rollcall-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const [file, link] = [join(folder, 'disk'), join(folder, 'link')]
    await symlink('disk', link)
    const peers = await fakePeers(1)
    const nothing = (): void => undefined
    const saver = new StateSaver(link, 'rollcall', { peers: () => peers, failed: nothing, written: nothing })
    await saver.load()
    await saver.stop()
    expect((await lstat(link)).isSymbolicLink()).toBe(true)
    expect(await readFile(file, 'utf8')).toBe(encodeState('rollcall', peers))
  },
)
