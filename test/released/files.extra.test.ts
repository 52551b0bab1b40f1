import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { projectWithPackage } from '../support/bundled.ts'
import { startNode } from './nodes.ts'
import { testWithRelease } from './release.ts'

testWithRelease('the files of a released node give the same id and the same peers', async (released) => {
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-release-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const files = { identityFile: join(folder, 'identity'), stateFile: join(folder, 'state') }
  const first = await startNode(released, {})
  const second = await startNode(released, { join: first.addresses })
  const peers = [first.id, second.id].sort()
  const before = await startNode(released, { ...files, join: [...first.addresses, ...second.addresses] })
  await expect.poll(() => before.ask('peers')).toHaveLength(2)
  await before.ask('close')
  const identity = await readFile(files.identityFile)
  const state = await readFile(files.stateFile, 'utf8')
  for (const peer of peers) expect(state).toContain(peer)

  // It has another port and no seed, so only the state file can lead it to the others.
  const after = await startNode(await projectWithPackage(), files)
  expect(after.id).toBe(before.id)
  await expect.poll(async () => (await after.ask<string[]>('peers')).sort()).toEqual(peers)
  await after.ask('close')
  expect(await after.ask('events')).toEqual([])
  expect(await readFile(files.identityFile)).toEqual(identity)

  const rolledBack = await startNode(released, files)
  expect(rolledBack.id).toBe(before.id)
  await expect.poll(async () => (await rolledBack.ask<string[]>('peers')).sort()).toEqual(peers)
})
