import { HocuspocusProvider } from '@hocuspocus/provider'
import { expect, onTestFinished } from 'vitest'
import { applyUpdate, Doc } from 'yjs'
import { openDocument } from '../../examples/documents/client.ts'
import { createRegistry } from '../../src/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { onUnix } from '../support/systems.ts'
import { waitFor } from '../support/wait-for.ts'
import { temporaryDatabase } from './database.ts'
import { Run } from './run.ts'

/** Each has two clients. The names need encoding in a URL. */
const NAMES = Array.from({ length: 12 }, (_, at) => `plan ${at}/ä+b`)
const EDIT_PERIOD_MS = 100

const linesOf = (document: Doc): string[] => document.getText().toJSON().split('\n').filter(Boolean)
const write = ({ document }: HocuspocusProvider, line: string): void =>
  document.getText().insert(0, `${line}\n`)

function destroy(provider: HocuspocusProvider): void {
  provider.destroy()
  provider.document.destroy()
}

function forTest(provider: HocuspocusProvider): HocuspocusProvider {
  onTestFinished(() => destroy(provider))
  return provider
}

/** Ends a server, which must not need all of `graceMs`. */
async function stop({ run }: { run: Run }): Promise<void> {
  run.signal('SIGTERM')
  expect(await run.end()).toMatchObject({ signal: 'SIGTERM' })
  expect(run.lines.filter((line) => line.includes('graceMs'))).toEqual([])
}

async function setUp() {
  const { file, database } = temporaryDatabase()
  const proxy = new Run('documents/proxy.ts', ['0'], { ROLLCALL_CLUSTER: CLUSTER })
  const [, host, seed = ''] = await proxy.line(/^the proxy is at http:\/\/(\S+), and its node at (\S+)/)
  const registry = await createRegistry({ cluster: CLUSTER, join: seed.split(','), logger: false })
  onTestFinished(() => registry.close())
  const joined = { ROLLCALL_CLUSTER: CLUSTER, ROLLCALL_JOIN: seed }
  const runs: Run[] = []
  async function start(version = '1.0.0', env: Record<string, string> = joined) {
    const run = new Run('documents/server.ts', [file, version], env)
    runs.push(run)
    return { run, pid: Number((await run.line(/^server (\d+) is ready/))[1]) }
  }
  function stored(name: string): string[] {
    const document = new Doc()
    const row = database.prepare('SELECT state FROM documents WHERE name = ?').get(name)
    if (row !== undefined) applyUpdate(document, row['state'] as Uint8Array)
    return linesOf(document).sort()
  }
  const staleWrites = () => runs.flatMap(({ lines }) => lines.filter((line) => line.includes('stale write')))
  return { url: `ws://${host}`, database, registry, start, stored, staleWrites }
}

onUnix('signals')('no edit is lost in a scale-up, a rolling restart and a kill', async ({ annotate }) => {
  const { url, database, registry, start, stored, staleWrites } = await setUp()
  const servers = await Promise.all([start(), start(), start()])
  database.exec(`CREATE TABLE saves (name, server);
    CREATE TRIGGER first AFTER INSERT ON documents BEGIN INSERT INTO saves VALUES (new.name, new.server); END;
    CREATE TRIGGER later AFTER UPDATE ON documents BEGIN INSERT INTO saves VALUES (new.name, new.server); END`)

  let [edits, disconnects] = [0, 0]
  const documents = NAMES.map((name) => ({
    name,
    clients: [forTest(openDocument(url, name)), forTest(openDocument(url, name))] as const,
    written: [] as string[],
  }))
  /** Each client writes a line. Returns a check that the other client of its document has it. */
  function editAll(): () => boolean {
    let missing = documents.flatMap(({ clients, written }) =>
      clients.map((client, at) => {
        const line = `<${++edits}>`
        write(client, line)
        written.push(line)
        return { line, text: clients[1 - at]!.document.getText() }
      }),
    )
    return () => (missing = missing.filter(({ line, text }) => !text.toJSON().includes(line))).length === 0
  }
  async function allWork(): Promise<void> {
    const hasArrived = editAll()
    await waitFor(() => expect(hasArrived()).toBe(true), { interval: 10 })
  }
  await allWork()
  const typing = setInterval(editAll, EDIT_PERIOD_MS)
  onTestFinished(() => clearInterval(typing))
  for (const { clients } of documents) for (const each of clients) each.on('disconnect', () => disconnects++)

  servers.push(...(await Promise.all([start(), start()])))
  await waitFor(() => expect(registry.lookupAll('Documents')).toHaveLength(5))
  // A further client of an open document reaches its holder, although the hash may now choose a new server.
  const readers = NAMES.map((name) => forTest(openDocument(url, name)))
  await waitFor(() =>
    expect(readers.filter(({ document }) => linesOf(document).length === 0)).toHaveLength(0),
  )
  readers.forEach(destroy)
  await allWork()
  expect(disconnects).toBe(0)

  const stopsMs: number[] = []
  for (const old of servers.splice(0)) {
    servers.push(await start('1.0.1'))
    const stopMs = startStopwatch()
    await stop(old)
    stopsMs.push(Math.round(stopMs()))
    await allWork()
  }
  // A stop takes 1 s to settle. A hold that is not released would make it 7 s.
  expect(Math.max(...stopsMs)).toBeLessThan(4_000)
  expect(disconnects).toBeGreaterThanOrEqual(2 * NAMES.length)

  const busiest = database.prepare('SELECT server FROM documents GROUP BY server ORDER BY count(*) DESC')
  const victim = await waitFor(() => {
    const pids = busiest.all().map(({ server }) => server)
    expect(servers.map(({ pid }) => pid)).toEqual(expect.arrayContaining(pids))
    return servers.find(({ pid }) => pid === pids[0])!
  })
  const [disconnectsBefore, sinceKillMs] = [disconnects, startStopwatch()]
  const killedAt = performance.now()
  victim.run.signal('SIGKILL')
  await victim.run.exit()
  await allWork()
  const recoveryMs = Math.round(sinceKillMs())
  const clockMs = Math.round(performance.now() - killedAt)
  expect(disconnects).toBeGreaterThan(disconnectsBefore)
  expect(recoveryMs).toBeLessThan(1_000)

  // The clients stay, so only the stop makes the servers save the last edits.
  clearInterval(typing)
  await allWork()
  await Promise.all(servers.filter((server) => server !== victim).map(stop))
  for (const { name, written } of documents) expect(stored(name)).toEqual(written.sort())

  // The saves of two servers never alternate, and each server has read the last save of the one before it.
  const savers = database.prepare('SELECT server FROM saves WHERE name = ? ORDER BY rowid')
  let moves = 0
  for (const name of NAMES) {
    const pids = savers.all(name).map(({ server }) => server)
    const turns = pids.filter((pid, at) => pid !== pids[at - 1])
    expect(turns).toEqual([...new Set(pids)])
    expect(turns.length).toBeGreaterThan(1)
    moves += turns.length - 1
  }
  expect(staleWrites()).toEqual([])
  await annotate(JSON.stringify({ edits, moves, disconnects, stopsMs, recoveryMs, clockMs }))
})

onUnix('signals')('the next server has an edit whose client does not come back', async () => {
  const { url, start } = await setUp()
  const old = await start()
  const client = forTest(openDocument(url, 'readme'))
  await waitFor(() => expect(client.isSynced).toBe(true))
  await start('1.0.1')
  write(client, 'first')
  await waitFor(() => expect(client.hasUnsyncedChanges).toBe(false))
  const gone = new Promise((resolve) => client.on('disconnect', resolve))
  old.run.signal('SIGTERM')
  await gone
  destroy(client)

  const script = new Run('documents/edit.ts', [url, 'readme', 'second'])
  expect(await script.end()).toMatchObject({ code: 0 })
  expect(script.lines).toEqual(['first', 'second'])
})

onUnix('signals')('a client opens only the document in its URL, and only at its holder', async () => {
  const { url, registry, start, stored } = await setUp()
  const servers = await Promise.all([start(), start()])
  await waitFor(() => expect(registry.lookupAll('Documents')).toHaveLength(2))

  const mistaken = forTest(new HocuspocusProvider({ url: `${url}?doc=notes`, name: 'readme' }))
  write(mistaken, 'wrong URL')
  await new Promise((resolve) => mistaken.on('authenticationFailed', resolve))

  const owner = registry.lookup('Documents', undefined, { balance: 'owner', key: 'readme' })
  const other = registry.lookupAll('Documents').find(({ id }) => owner.ok && id !== owner.service.id)!
  const misrouted = [1, 2].map(() => forTest(openDocument(webSocketUrl(other.address), 'readme')))
  for (const client of misrouted) write(client, 'wrong server')
  // Both wait for the same hold. They lose their sockets, so that they try again.
  const isClosed = new Set<HocuspocusProvider>()
  for (const client of misrouted) client.on('disconnect', () => isClosed.add(client))
  await waitFor(() => expect(isClosed.size).toBe(2), { timeout: 15_000 })

  await new Run('documents/edit.ts', [url, 'readme', 'right']).end()
  await waitFor(() => expect(stored('readme')).toEqual(['right']))
  // The first client still has its socket.
  misrouted.forEach(destroy)
  await Promise.all(servers.map(stop))
})

onUnix('signals')(
  'the store refuses a stale write of servers that have not met, and they merge',
  async () => {
    const { url, start, stored, staleWrites } = await setUp()
    const cluster = `${CLUSTER}-apart`
    const apart = await createRegistry({ cluster, logger: false })
    onTestFinished(() => apart.close())
    await start()
    await start('1.0.0', { ROLLCALL_CLUSTER: cluster, ROLLCALL_JOIN: apart.addresses.join() })
    const { address } = await waitFor(() => apart.lookupAll('Documents')[0] ?? expect.unreachable())

    const clients = [url, webSocketUrl(address)].map((each) => forTest(openDocument(each, 'readme')))
    await waitFor(() => expect(clients.map(({ isSynced }) => isSynced)).toEqual([true, true]))
    clients.forEach((client, at) => write(client, `side ${at}`))
    await waitFor(() => expect(stored('readme')).toEqual(['side 0', 'side 1']))
    await waitFor(() => expect(staleWrites()).not.toEqual([]))
  },
)

const webSocketUrl = (address = ''): string => `ws://${address.replace('http://', '')}`
