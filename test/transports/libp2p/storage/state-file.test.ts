import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import {
  decodeState,
  encodeState,
  readState,
  removeLeftovers,
  STATE_LIMITS,
  writeState,
} from '../../../../src/transports/libp2p/storage/state-file.ts'
import { bundled } from '../../../support/bundled.ts'
import { until } from '../harness.ts'
import { fakePeers } from './state-peers.ts'
import { IS_WINDOWS } from '../../../support/systems.ts'

let folder = ''
beforeEach(async () => (folder = await mkdtemp(join(tmpdir(), 'rollcall-state-'))))
afterEach(() => rm(folder, { recursive: true, force: true }))
const pathOf = (name = 'state'): string => join(folder, name)

describe('the text of a state file', () => {
  test('has one line per peer, the version and the cluster', async () => {
    const peers = await fakePeers(3, 2)
    const text = encodeState('blue', peers)
    expect(decodeState('blue', text)).toEqual(peers)
    expect(JSON.parse(text)).toMatchObject({ version: 1, cluster: 'blue' })
    expect(text.split('\n').filter((line) => line.includes('/tcp/'))).toHaveLength(3)
    expect(decodeState('blue', encodeState('blue', []))).toEqual([])
  })

  test('has limits for peers, addresses and bytes, and drops the last ones first', async () => {
    const peers = await fakePeers(300, 20)
    const kept = decodeState('blue', encodeState('blue', peers))
    expect(kept).toHaveLength(STATE_LIMITS.peers)
    expect(kept).toEqual(
      peers.slice(0, 256).map(({ id, addresses }) => ({ id, addresses: addresses.slice(0, 8) })),
    )
    const wide = peers.map(({ id }) => ({
      id,
      addresses: Array.from({ length: 8 }, (_, n) => `/dns/${'ä'.repeat(280)}/tcp/${1 + n}`),
    }))
    const text = encodeState('blue', wide)
    expect(Buffer.byteLength(text)).toBeLessThanOrEqual(STATE_LIMITS.bytes)
    expect((decodeState('blue', text) as unknown[]).length).toBeGreaterThan(20)
  })

  test('leaves out invalid addresses that peers announce', async () => {
    const [peer, other] = await fakePeers(2)
    const invalid = ['', 'x', '/ip4/1.2.3.4/udp/1', '/ip4/1.2.3.4/tcp/0', '/ip4/999.1.1.1/tcp/1', 'mem:a']
    const announced = [...invalid, `/dns/${'a'.repeat(500)}/tcp/1`, peer!.addresses[0]!]
    const text = encodeState('blue', [
      { id: other!.id, addresses: invalid },
      { id: 'no id', addresses: peer!.addresses },
      { id: peer!.id, addresses: announced },
    ])
    expect(decodeState('blue', text)).toEqual([peer])
  })

  test('is refused as a whole when any part is invalid', async () => {
    const [peer] = await fakePeers(1)
    const good = { version: 1, cluster: 'blue', peers: [peer] }
    const wrong: readonly (readonly [unknown, string])[] = [
      [null, 'is not a state file'],
      [[], 'has version null'],
      [{ ...good, version: 2 }, 'has version 2'],
      [{ ...good, version: '1' }, 'has version "1"'],
      [{ ...good, version: 'v'.repeat(100_000) }, 'has version "vvv'],
      [{ ...good, cluster: 'red' }, 'belongs to another cluster'],
      ...[
        undefined,
        {},
        [null],
        [{ ...peer, id: 7 }],
        [{ ...peer, id: 'x/../y' }],
        [{ ...peer, addresses: [] }],
        [{ ...peer, addresses: ['/ip4/127.0.0.1/tcp/99999'] }],
        [{ ...peer, addresses: Array(9).fill(peer!.addresses[0]) }],
        Array(257).fill(peer),
      ].map((peers) => [{ ...good, peers }, 'has an invalid list of peers'] as const),
    ]
    expect(decodeState('blue', JSON.stringify(good))).toEqual([peer])
    for (const [state, why] of wrong) expect(decodeState('blue', JSON.stringify(state))).toContain(why)
    for (let length = 0; length < JSON.stringify(good).length; length += 7) {
      expect(decodeState('blue', JSON.stringify(good).slice(0, length))).toBe('is not valid JSON')
    }
  })
})

describe('writing', () => {
  test('creates one file, readable by its owner only', async () => {
    await writeState(pathOf(), 'one')
    await writeState(pathOf(), 'two')
    expect(await readdir(folder)).toEqual(['state'])
    expect(await readFile(pathOf(), 'utf8')).toBe('two')
    if (!IS_WINDOWS) expect((await stat(pathOf())).mode & 0o777).toBe(0o600)
  })

  test('leaves the old file unchanged and no temporary file when it fails', async () => {
    await mkdir(join(pathOf('folder'), 'inside'), { recursive: true })
    await expect(writeState(pathOf('folder'), 'text')).rejects.toThrow()
    await expect(writeState(pathOf('none/state'), 'text')).rejects.toThrow('ENOENT')
    expect(await readdir(folder)).toEqual(['folder'])
  })

  test('leaves one complete text when several writes run at once', async () => {
    const texts = await Promise.all(
      [1, 40, 80].map(async (count) => encodeState('blue', await fakePeers(count))),
    )
    await Promise.all(Array.from({ length: 30 }, (_, n) => writeState(pathOf(), texts[n % 3]!)))
    expect(texts).toContain(await readFile(pathOf(), 'utf8'))
    expect(await readdir(folder)).toEqual(['state'])
  })

  test('deletes temporary files of killed processes after a minute', async () => {
    const leftovers = ['state.0123456789ab.tmp', 'state.ba9876543210.tmp']
    for (const name of [...leftovers, 'state.broken', 'other.0123456789ab.tmp'])
      await writeFile(pathOf(name), '')
    const before = new Date(Date.now() - 61_000)
    for (const name of await readdir(folder)) {
      if (name !== leftovers[1]) await utimes(pathOf(name), before, before)
    }
    await removeLeftovers(pathOf())
    expect((await readdir(folder)).sort()).toEqual(
      ['other.0123456789ab.tmp', leftovers[1], 'state.broken'].sort(),
    )
  })

  test('a reader finds a complete file, no matter when the writing process is killed', async () => {
    const script = fileURLToPath(await bundled(new URL('./state-child.ts', import.meta.url)))
    for (let round = 0; round < 4; round++) {
      const child = spawn(process.execPath, [script, pathOf(), '200'], {
        stdio: ['ignore', 'pipe', 'inherit'],
      })
      await once(child.stdout, 'data')
      const exited = once(child, 'exit')
      // Each round kills the process at another moment of a write.
      const killAt = 11 + 7 * round
      let reads = 0
      const expectComplete = async (): Promise<void> => {
        if (++reads === killAt) child.kill('SIGKILL')
        const read = await readState(pathOf(), 'rollcall')
        expect(read.kind === 'peers' && read.peers.length).toBeGreaterThanOrEqual(199)
      }
      await until('the writer is dead', async () => {
        await expectComplete()
        return child.signalCode !== null
      })
      await exited
      await expectComplete()
      expect(reads).toBeGreaterThan(10)
    }
  })
})
