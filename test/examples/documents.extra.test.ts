import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { createRegistry } from '../../src/index.ts'
import { createClient } from '../../src/service/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { onUnix } from '../support/systems.ts'
import { Run } from './run.ts'

const IDS = Array.from({ length: 100 }, (_, at) => `doc-${at}`)

onUnix('signals')('in a rollout of five servers, only the keys of replaced and new ones move', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-documents-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const registry = await createRegistry({ cluster: CLUSTER, logger: false })
  onTestFinished(() => registry.close())
  const env = { ROLLCALL_CLUSTER: CLUSTER, ROLLCALL_JOIN: registry.addresses.join() }
  const documents = createClient(
    registry,
    { name: 'Documents', version: '1.0.0' },
    { balance: 'owner', timeoutMs: 60_000 },
  )
  async function start(version: string) {
    const run = new Run('documents/server.ts', [folder, version], env)
    return { run, pid: Number((await run.line(/^server (\d+) is ready/))[1]) }
  }

  const latest = new Map<string, { number: number; server: number }>()
  /** Edits each document once. Returns the moves since the last edits. */
  async function editAll() {
    const moves: { from: number; to: number }[] = []
    for (const id of IDS) {
      let response
      do response = await documents(`/${id}`, { key: id, method: 'POST', body: 'edit' })
      while (response.status === 421)
      const [before, now] = [latest.get(id), (await response.json()) as { number: number; server: number }]
      expect(now.number).toBe((before?.number ?? 0) + 1)
      if (before !== undefined && before.server !== now.server)
        moves.push({ from: before.server, to: now.server })
      latest.set(id, now)
    }
    return moves
  }
  /** Edits until the change is over and five or six servers are known, and then once more. */
  async function movesDuring(change: Promise<unknown>, count: number) {
    let isOver = false
    void change.finally(() => (isOver = true))
    const isSettled = () => isOver && registry.lookupAll('Documents').length === count
    const moves = []
    while (!isSettled()) moves.push(...(await editAll()))
    return [...moves, ...(await editAll())]
  }

  const servers = await Promise.all(Array.from({ length: 5 }, () => start('1.0.0')))
  await expect.poll(() => registry.lookupAll('Documents'), { timeout: 60_000 }).toHaveLength(5)
  await editAll()
  for (const old of servers.splice(0)) {
    const starting = start('1.0.1')
    const taken = await movesDuring(starting, 6)
    const next = await starting
    servers.push(next)
    expect(new Set(taken.map(({ to }) => to))).toEqual(new Set([next.pid]))
    expect(taken.length).toBeLessThan(IDS.length / 2)
    old.run.signal('SIGTERM')
    const left = await movesDuring(old.run.end(), 5)
    expect(new Set(left.map(({ from }) => from))).toEqual(new Set([old.pid]))
  }

  // A new process that calls at once reaches the same owner.
  const script = new Run('documents/edit.ts', ['doc-0', 'last'], env)
  const { number, server } = latest.get('doc-0')!
  expect(JSON.parse((await script.line(/^\{.*/))[0])).toEqual({ number: number + 1, server })
  expect(await script.end()).toMatchObject({ code: 0 })

  for (const { run } of servers) run.lines.length = 0
  const reports = () =>
    servers.map(({ run }) => run.lines.filter((line) => line.startsWith('reporting')).length)
  await expect.poll(() => Math.max(...reports()), { timeout: 60_000 }).toBeGreaterThanOrEqual(3)
  expect(reports().filter((count) => count > 0)).toHaveLength(1)
})
