import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { projectWithPackage } from '../support/bundled.ts'
import { freePort } from '../support/free-port.ts'
import { startNode, type NodeProcess } from './nodes.ts'
import { testWithRelease } from './release.ts'

const peersOf = async (node: NodeProcess): Promise<string[]> => (await node.ask<string[]>('peers')).sort()

/** Runs a node with two peers on one package, stops all three, and starts them from their files on another one. */
async function expectFilesToOpen(writer: string, reader: string): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-release-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const files = { identityFile: join(folder, 'identity'), stateFile: join(folder, 'state') }
  const places = [await freePort(), await freePort()].map((port) => ({
    identityFile: join(folder, `identity-${port}`),
    listen: `127.0.0.1:${port}`,
  }))
  // They form a cluster, because a node that has found one saved peer dials the others only now and then.
  const seeds = places.map(({ listen }) => listen)
  const startPeers = (project: string) =>
    Promise.all(places.map((place) => startNode(project, { ...place, join: seeds })))

  const peers = await startPeers(writer)
  const ids = peers.map(({ id }) => id).sort()
  const before = await startNode(writer, { ...files, join: peers.flatMap(({ addresses }) => addresses) })
  await expect.poll(() => peersOf(before)).toEqual(ids)
  for (const node of [before, ...peers]) await node.ask('close')
  const identity = await readFile(files.identityFile)
  const state = await readFile(files.stateFile, 'utf8')
  for (const id of ids) expect(state).toContain(id)

  await startPeers(reader)
  // It has another port and no seed, so only the state file can lead it to the others.
  const after = await startNode(reader, files)
  expect(after.id).toBe(before.id)
  await expect.poll(() => peersOf(after)).toEqual(ids)
  await after.ask('close')
  expect(await after.ask('events')).toEqual([])
  expect(await readFile(files.identityFile)).toEqual(identity)
}

testWithRelease('the files of a released node give the same id and the same peers', async (released) =>
  expectFilesToOpen(released, await projectWithPackage()),
)

testWithRelease('a node that is rolled back to that release keeps its id and its peers', async (released) =>
  expectFilesToOpen(await projectWithPackage(), released),
)
