import { execFileSync } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { allSee, cluster, start, useProcesses } from '../processes/cluster.ts'
import { describeFaults } from './suite.ts'

describeFaults('a full disk', () => {
  let folder: string
  useProcesses()
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'rollcall-disk-'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'tmpfs', folder])
    // This fills the disk up to the last page.
    await writeFile(join(folder, 'filler'), Buffer.alloc(64 * 1024)).catch(() => undefined)
  })
  afterEach(async () => {
    execFileSync('umount', [folder])
    await rm(folder, { recursive: true })
  })

  test('a node works without space for its state file, and reports the problem', async () => {
    const [seed] = await cluster(1, ['default'])
    const stateFile = join(folder, 'state')
    const node = await start({ name: 'full', stack: 'default', join: [seed!.address], mesh: { stateFile } })
    await allSee([node], 'shared', [seed!])
    const { text } = await node.child.waitFor('problem', ({ code }) => code === 'ROLLCALL_STATE_FILE')
    expect(text).toContain('cannot be written')
  })

  test('a node without space for its identity file does not start, and the error says why', async () => {
    const started = start({ name: 'full', stack: 'default', identityFile: join(folder, 'identity') })
    await expect(started).rejects.toThrow(/ROLLCALL_IDENTITY_FILE: .* cannot be written/)
  })
})
