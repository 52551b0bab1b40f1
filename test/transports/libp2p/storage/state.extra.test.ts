import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, readlink, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import type { CreateRegistryOptions } from '../../../../src/node/create-options.ts'
import { createRegistry } from '../../../../src/node/create.ts'
import type { Registry } from '../../../../src/registry/registry.ts'
import { libp2pTransport } from '../../../../src/transports/libp2p/index.ts'
import { encodeState, type KnownPeer } from '../../../../src/transports/libp2p/storage/state-file.ts'
import {
  crash,
  createDefault,
  createBorrowed,
  createUserNode,
  Recorder,
  delay,
  until,
  type TestTransport,
} from '../harness.ts'
import { spawnNode } from '../process.ts'
import { fakePeers } from './state-peers.ts'
import { fromLibp2p } from '../../../../src/transports/libp2p/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'

const cleanups: (() => Promise<unknown>)[] = []
let folder = ''
let stateFile = ''
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'rollcall-state-'))
  stateFile = join(folder, 'state.json')
})
afterEach(async () => {
  await Promise.all(cleanups.splice(0).map((cleanup) => cleanup()))
  await rm(folder, { recursive: true, force: true })
})

interface Running extends TestTransport {
  readonly events: Recorder
}

async function start(made: TestTransport): Promise<Running> {
  const events = new Recorder()
  cleanups.push(() => made.transport.stop())
  await made.transport.start(events)
  return { ...made, events }
}

async function open(options: CreateRegistryOptions): Promise<Registry> {
  const registry = await createRegistry({ cluster: CLUSTER, ...options })
  cleanups.push(() => registry.close())
  return registry
}

const savedPeers = async (): Promise<readonly KnownPeer[]> =>
  (JSON.parse(await readFile(stateFile, 'utf8')) as { peers: KnownPeer[] }).peers

/** Waits until these nodes are in the file. `stop` does not wait long enough for a busy disk. */
const untilSaved = (...ids: readonly string[]): Promise<void> =>
  until('these nodes are saved', async () => {
    const saved = (await savedPeers().catch(() => [])).map(({ id }) => id)
    return ids.every((id) => saved.includes(id))
  })

const idsUp = (registry: Registry): string[] =>
  registry
    .nodes()
    .filter(({ status, self }) => status === 'up' && !self)
    .map(({ id }) => id)

const untilNeighbours = (a: TestTransport, b: TestTransport): Promise<void> =>
  until('the nodes are neighbours', () =>
    [a, b].every(({ transport }) =>
      transport.neighbours().some((id) => [a, b].some((each) => each.transport.id === id)),
    ),
  )

describe('a node that restarts while no seed is running', () => {
  test('finds the nodes it knew before, and the file contains no secret', async () => {
    const secret = 'correct horse battery staple'
    const seed = await open({ secret })
    const join = seed.addresses
    const other = await open({ secret, join })
    const first = await open({ secret, join, stateFile, identityFile: `${folder}/key` })
    await until('every node sees all others up', () =>
      [seed, other, first].every((node) => idsUp(node).length === 2),
    )
    await untilSaved(other.tracker.id)
    await seed.close()
    await first.close()
    const again = await open({ secret, join, stateFile, identityFile: `${folder}/key` })
    await until('the restarted node sees the other node', () => idsUp(again).includes(other.tracker.id))
    await until('the other node sees the restarted node', () => idsUp(other).includes(again.tracker.id))
    await again.close()
    const text = await readFile(stateFile, 'utf8')
    const key = await readFile(`${folder}/key`, 'utf8')
    expect(text).not.toContain(secret)
    expect(text).not.toContain(key.trim().slice(0, 20))
  })

  test('finds them also after kill -9, and without seeds', async () => {
    const seed = await open({})
    const other = await open({ join: seed.addresses })
    const options = { stateFile, join: seed.addresses }
    const first = await createDefault(options)
    const running = await start(first)
    await until('the seed is a neighbour', () => running.transport.neighbours().includes(seed.tracker.id))
    running.transport.learn(other.tracker.id, other.addresses)
    await until('the other node is a neighbour', () =>
      running.transport.neighbours().includes(other.tracker.id),
    )
    await untilSaved(other.tracker.id)
    await crash(first.node)
    await seed.close()
    const again = await open({ stateFile })
    await until('the restarted node sees the other node', () => idsUp(again).includes(other.tracker.id))
  })

  test('finds a new node at the address of an old one', async () => {
    const other = await start(await createDefault())
    const [listen] = other.transport.addresses()
    const first = await start(await createDefault({ stateFile, join: listen! }))
    await untilNeighbours(first, other)
    await untilSaved(other.transport.id)
    await first.transport.stop()
    await other.transport.stop()
    const successor = await start(await createDefault({ listen: listen! }))
    expect(successor.transport.id).not.toBe(other.transport.id)
    const again = await start(await createDefault({ stateFile }))
    await untilNeighbours(again, successor)
    expect(again.events.codes()).toEqual([])
    await untilSaved(successor.transport.id)
    expect(await savedPeers()).toEqual([{ id: successor.transport.id, addresses: [listen] }])
  })

  test('finds them on a libp2p node of the caller', async () => {
    const key = await generateKeyPair('Ed25519')
    const other = await start(await createDefault())
    const first = await start(await createBorrowed({ stateFile, join: other.transport.addresses() }, key))
    await untilNeighbours(first, other)
    await untilSaved(other.transport.id)
    await first.transport.stop()
    const again = await start(await createBorrowed({ stateFile }, key))
    await untilNeighbours(again, other)
  })

  test('finds them when two nodes share one file: the last write wins', async () => {
    const other = await start(await createDefault())
    const options = { stateFile, join: other.transport.addresses() }
    const both = [await start(await createDefault(options)), await start(await createDefault(options))]
    for (const each of both) await untilNeighbours(each, other)
    await untilSaved(other.transport.id)
    await Promise.all(both.map(({ transport }) => transport.stop()))
    await untilSaved(other.transport.id)
    await until('only the file is left', async () => (await readdir(folder)).join() === 'state.json')
    await untilNeighbours(await start(await createDefault({ stateFile })), other)
  })
})

describe('an invalid file is renamed and reported once, and the node works without it', () => {
  const bad: readonly (readonly [string, string, () => Promise<string> | string])[] = [
    ['empty', 'is not valid JSON', () => ''],
    ['binary data', 'is not valid JSON', () => '\u0000\u0001 data'],
    ['truncated', 'is not valid JSON', async () => encodeState(CLUSTER, await fakePeers(3)).slice(0, -9)],
    ['of another cluster', 'another cluster', async () => encodeState('red', await fakePeers(3))],
    [
      'of a later version',
      'has version 2',
      () => JSON.stringify({ version: 2, cluster: CLUSTER, nodes: [] }),
    ],
    ['too large', 'has 300000 bytes', () => ' '.repeat(300_000)],
    [
      'no list of peers',
      'invalid list of peers',
      () => JSON.stringify({ version: 1, cluster: CLUSTER, peers: [{ id: 'x' }] }),
    ],
  ]

  async function expectReported(why: string, isReplaced = false): Promise<void> {
    const other = await start(await createDefault())
    const node = await start(await createDefault({ stateFile, join: other.transport.addresses() }))
    await untilNeighbours(node, other)
    await until('the problem is reported', () => node.events.problems.length > 0)
    expect(node.events.problems).toHaveLength(1)
    const [problem] = node.events.problems
    expect(problem).toMatchObject({ where: stateFile, error: { code: 'ROLLCALL_STATE_FILE' } })
    expect(problem!.error.message).toContain(why)
    if (isReplaced) await untilSaved(other.transport.id)
    await node.transport.stop()
  }

  test.each(bad)('%s', async (_kind, why, make) => {
    const text = await make()
    await writeFile(stateFile, text)
    await expectReported(why, true)
    expect(await readFile(`${stateFile}.broken`, 'utf8')).toBe(text)
  })

  test('a link to itself', async () => {
    await symlink(stateFile, stateFile)
    await expectReported('cannot be read', true)
  })

  test('a file that cannot be renamed stays unchanged', async () => {
    await writeFile(stateFile, 'old content')
    await mkdir(join(`${stateFile}.broken`, 'in the way'), { recursive: true })
    await expectReported('it cannot be renamed')
    expect(await readFile(stateFile, 'utf8')).toBe('old content')
  })

  test('a missing folder', async () => {
    stateFile = join(folder, 'none', 'state.json')
    await expectReported('cannot be written')
  })
})

test('an invalid file is reported to listeners that are added after the registry was created', async () => {
  await writeFile(stateFile, 'not JSON')
  const registry = await open({ stateFile })
  const problems: string[] = []
  registry.tracker.on('problem', ({ where, error: { code } }) => problems.push(`${where} ${code}`))
  await until('the problem is reported', () => problems.length > 0)
  expect(problems).toEqual([`${stateFile} ROLLCALL_STATE_FILE`])
})

test('a failed start leaves the file unchanged', async () => {
  const text = encodeState(CLUSTER, await fakePeers(3))
  await writeFile(stateFile, text)
  const other = await start(await createDefault())
  const node = await createDefault({ stateFile, listen: other.transport.addresses() })
  await expect(node.transport.start(new Recorder())).rejects.toMatchObject({ code: 'ROLLCALL_START_FAILED' })
  await node.transport.stop()
  expect(await readFile(stateFile, 'utf8')).toBe(text)
})

test('a node that finds no new peers does not write the file', async () => {
  const other = await start(await createDefault())
  const first = await start(await createDefault({ stateFile, join: other.transport.addresses() }))
  await untilNeighbours(first, other)
  await untilSaved(other.transport.id)
  await first.transport.stop()
  const before = await stat(stateFile)
  const again = await start(await createDefault({ stateFile }))
  await untilNeighbours(again, other)
  await delay(1_200)
  await again.transport.stop()
  const after = await stat(stateFile)
  expect([after.ino, after.mtimeMs]).toEqual([before.ino, before.mtimeMs])
})

test('a symbolic link to the file stays a link', async () => {
  const target = join(folder, 'volume.json')
  await writeFile(target, encodeState(CLUSTER, []))
  await symlink(target, stateFile)
  const other = await start(await createDefault())
  const node = await start(await createDefault({ stateFile, join: other.transport.addresses() }))
  await untilNeighbours(node, other)
  await untilSaved(other.transport.id)
  expect(await readFile(target, 'utf8')).toContain(other.transport.id)
  expect(await readlink(stateFile)).toBe(target)
})

test('pending dials and writes do not keep a stopped process alive', async () => {
  await writeFile(stateFile, encodeState(CLUSTER, await fakePeers(20)))
  const other = await spawnNode()
  const node = await spawnNode({ stateFile, join: other.addresses })
  cleanups.push(
    () => other.end(),
    () => node.end(),
  )
  await until('the other node is saved', async () => (await savedPeers()).some(({ id }) => id === other.id))
  const exited = once(node.process, 'exit')
  node.process.kill('SIGTERM')
  expect(await exited).toEqual([0, null])
})

describe('rejects an invalid stateFile', () => {
  const refused = {
    code: 'ROLLCALL_INVALID_OPTION',
    message: expect.stringContaining('option stateFile') as string,
  }

  test.each([[''], [7], [null], [{}], ['a\0b'], ['state/'], [tmpdir()], ['/dev/null']])(
    '%j',
    async (value) => {
      const options = { stateFile: value as string }
      await expect(libp2pTransport(options)).rejects.toMatchObject(refused)
      await expect(createRegistry(options)).rejects.toMatchObject(refused)
      await expect(fromLibp2p(await createUserNode(), options)).rejects.toMatchObject(refused)
    },
  )

  test('the identity file', async () => {
    const identityFile = join(folder, 'key')
    const options = { identityFile, stateFile: join(folder, 'x', '..', 'key') }
    await expect(libp2pTransport(options)).rejects.toMatchObject(refused)
    expect(await readdir(folder)).toEqual([])
  })
})
