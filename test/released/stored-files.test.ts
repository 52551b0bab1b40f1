import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createRegistry, type CreateRegistryOptions } from '../../src/index.ts'
import { readState } from '../../src/transports/libp2p/storage/state-file.ts'
import { CLUSTER } from '../support/cluster-name.ts'

const STORED = join(import.meta.dirname, 'stored/0.1.0')

/** What that release reported for the nodes that wrote the identity files. */
const PEERS = [
  { file: 'identity-2', id: '12D3KooWQ22u8qjC37g6hrhCBS7wVo5M6QDnyL1VSSVV9fjdszqW', port: 25_157 },
  { file: 'identity-1', id: '12D3KooWQfrEa5mBVDtGB31NrSZ1chRR97fXuj9WNjucmtLjosLf', port: 25_156 },
]

async function privateFileWith(text: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-stored-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await writeFile(join(folder, 'file'), text, { mode: 0o600 })
  return join(folder, 'file')
}

async function start(options: CreateRegistryOptions) {
  const registry = await createRegistry({ cluster: CLUSTER, flush: 'eager', logger: false, ...options })
  onTestFinished(() => registry.close())
  return registry
}

test('the state file of 0.1.0 opens with all its peers and addresses', async () => {
  expect(await readState(join(STORED, 'state.json'), 'stored')).toMatchObject({
    kind: 'peers',
    peers: PEERS.map(({ id, port }) => ({ id, addresses: [`/ip4/127.0.0.1/tcp/${port}`] })),
  })
})

test('the identity files of 0.1.0 give the same ids, and its state file leads a node to them', async () => {
  // The stored name and ports could belong to another test, so this test puts in its own.
  let state = (await readFile(join(STORED, 'state.json'), 'utf8')).replace(
    '"stored"',
    JSON.stringify(CLUSTER),
  )
  const seeds: string[] = []
  for (const { file, id, port } of PEERS) {
    const identity = await readFile(join(STORED, file), 'utf8')
    const identityFile = await privateFileWith(identity)
    const { tracker, addresses } = await start({ identityFile, join: [...seeds] })
    expect([tracker.id, await readFile(identityFile, 'utf8')]).toEqual([id, identity])
    seeds.push(...addresses)
    state = state.replace(`/tcp/${port}"`, `${/\/tcp\/\d+/.exec(addresses[0]!)![0]}"`)
  }
  const node = await start({ stateFile: await privateFileWith(state) })
  const peersUp = () => node.nodes().flatMap(({ id, self, status }) => (self || status !== 'up' ? [] : id))
  await expect.poll(() => peersUp().sort()).toEqual(PEERS.map(({ id }) => id))
})
