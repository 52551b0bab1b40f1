import { HocuspocusProvider } from '@hocuspocus/provider'
import { expect, onTestFinished } from 'vitest'
import { applyUpdate, Doc } from 'yjs'
import { openDocument } from '../../examples/documents/client.ts'
import { createRegistry, type Registry } from '../../src/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { freePort } from '../support/free-port.ts'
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
  return { url: `ws://${host}`, database, registry, joined, start, stored, staleWrites }
}

/** Opens each document in two clients, which keep typing. */
async function typeInto(url: string, names: readonly string[]) {
  const counts = { edits: 0, disconnects: 0 }
  const documents = names.map((name) => ({
    name,
    clients: [forTest(openDocument(url, name)), forTest(openDocument(url, name))] as const,
    written: [] as string[],
  }))
  /** Each client writes a line. Returns a check that the other client of its document has it. */
  function editAll(): () => boolean {
    let missing = documents.flatMap(({ clients, written }) =>
      clients.map((client, at) => {
        const line = `<${++counts.edits}>`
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
  for (const { clients } of documents)
    for (const each of clients) each.on('disconnect', () => counts.disconnects++)
  return { documents, counts, allWork, stopTyping: () => clearInterval(typing) }
}

/** Waits until each of these open documents is held by the server to which the hash gives it. Returns those servers. */
const settled = (registry: Registry, names: readonly string[]) =>
  waitFor(() =>
    names.map((key) => {
      const holders = registry
        .explain('Documents', '*', { balance: 'owner', key })
        .filter(({ heldSince }) => heldSince)
      const result = registry.lookup('Documents', '*', { balance: 'hash', key })
      const owner = result.ok ? result.service.node : undefined
      expect(holders.map(({ node }) => node)).toEqual([owner])
      return owner
    }),
  )

onUnix('signals')(
  'three servers end evenly loaded after a restart in place and a scale-up, and lose no edit',
  async ({ annotate }) => {
    const { url, registry, joined, start, stored, staleWrites } = await setUp()
    const names = Array.from({ length: 36 }, (_, at) => `note ${at}`)
    const places = [await freePort(), await freePort()].map((port) => ({
      ...joined,
      ROLLCALL_LISTEN: `127.0.0.1:${port}`,
    }))
    const servers = await Promise.all(places.map((env) => start('1.0.0', env)))
    const { documents, counts, allWork, stopTyping } = await typeInto(url, names)
    for (const [at, env] of places.entries()) {
      await stop(servers[at]!)
      await allWork()
      servers[at] = await start('1.0.1', env)
      await allWork()
    }
    servers.push(await start('1.0.1'))
    await waitFor(() => expect(registry.lookupAll('Documents')).toHaveLength(3))
    const holders = await settled(registry, names)
    const loads = [...Map.groupBy(holders, (node) => node).values()].map(({ length }) => length)
    expect(loads).toHaveLength(3)
    stopTyping()
    await allWork()
    await Promise.all(servers.map(stop))
    for (const { name, written } of documents) expect(stored(name)).toEqual(written.sort())
    expect(staleWrites()).toEqual([])
    await annotate(JSON.stringify({ ...counts, loads }))
  },
)

onUnix('signals')('no edit is lost in a scale-up, a rolling restart and a kill', async ({ annotate }) => {
  const { url, database, registry, start, stored, staleWrites } = await setUp()
  const servers = await Promise.all([start(), start(), start()])
  database.exec(`CREATE TABLE saves (name, server);
    CREATE TRIGGER first AFTER INSERT ON documents BEGIN INSERT INTO saves VALUES (new.name, new.server); END;
    CREATE TRIGGER later AFTER UPDATE ON documents BEGIN INSERT INTO saves VALUES (new.name, new.server); END`)

  const { documents, counts, allWork, stopTyping } = await typeInto(url, NAMES)

  servers.push(...(await Promise.all([start(), start()])))
  await waitFor(() => expect(registry.lookupAll('Documents')).toHaveLength(5))
  await settled(registry, NAMES)
  await allWork()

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
  expect(counts.disconnects).toBeGreaterThanOrEqual(2 * NAMES.length)

  const busiest = database.prepare('SELECT server FROM documents GROUP BY server ORDER BY count(*) DESC')
  const victim = await waitFor(() => {
    const pids = busiest.all().map(({ server }) => server)
    expect(servers.map(({ pid }) => pid)).toEqual(expect.arrayContaining(pids))
    return servers.find(({ pid }) => pid === pids[0])!
  })
  const [disconnectsBefore, sinceKillMs] = [counts.disconnects, startStopwatch()]
  const killedAt = performance.now()
  victim.run.signal('SIGKILL')
  await victim.run.exit()
  await allWork()
  const recoveryMs = Math.round(sinceKillMs())
  const clockMs = Math.round(performance.now() - killedAt)
  expect(counts.disconnects).toBeGreaterThan(disconnectsBefore)
  expect(recoveryMs).toBeLessThan(1_000)

  // The clients stay, so only the stop makes the servers save the last edits.
  stopTyping()
  await allWork()
  await Promise.all(servers.filter((server) => server !== victim).map(stop))
  for (const { name, written } of documents) expect(stored(name)).toEqual(written.sort())

  // A document may return to a server. But each server has read the last save of the one before it.
  const savers = database.prepare('SELECT server FROM saves WHERE name = ? ORDER BY rowid')
  let moves = 0
  for (const name of NAMES) {
    const pids = savers.all(name).map(({ server }) => server)
    const turns = pids.filter((pid, at) => pid !== pids[at - 1])
    expect(turns.length).toBeGreaterThan(1)
    moves += turns.length - 1
  }
  expect(staleWrites()).toEqual([])
  await annotate(JSON.stringify({ ...counts, moves, stopsMs, recoveryMs, clockMs }))
})

onUnix('signals')('the next server has an edit whose client does not come back', async () => {
  const { url, start } = await setUp()
  const old = await start()
  const client = forTest(openDocument(url, 'readme'))
  await waitFor(() => expect(client.isSynced).toBe(true))
  write(client, 'first')
  await waitFor(() => expect(client.hasUnsyncedChanges).toBe(false))
  // The document moves with the hash, or else in the stop.
  const gone = new Promise((resolve) => client.on('disconnect', resolve)).then(() => destroy(client))
  await start('1.0.1')
  old.run.signal('SIGTERM')
  await gone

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

const OUTAGE = `CREATE TRIGGER outage BEFORE INSERT ON documents BEGIN SELECT RAISE(FAIL, 'an outage'); END`

onUnix('signals').each(['its client leaves', 'its server stops'])(
  'a document that cannot be saved keeps its key and its edits, although %s',
  async (event) => {
    const { url, database, registry, start, stored } = await setUp()
    const server = await start()
    const client = forTest(openDocument(url, 'readme'))
    await waitFor(() => expect(client.isSynced).toBe(true))
    database.exec(OUTAGE)
    write(client, 'confirmed')
    const failures = () => server.run.lines.filter((line) => line.startsWith('cannot save readme')).length
    await waitFor(() => expect([client.hasUnsyncedChanges, failures() > 0]).toEqual([false, true]))
    destroy(client)
    if (event === 'its server stops') server.run.signal('SIGTERM')
    const before = failures()
    await waitFor(() => expect(failures()).toBeGreaterThan(before + 2))
    expect(registry.tracker.count('$hold')).toBe(1)
    database.exec('DROP TRIGGER outage')
    await waitFor(() =>
      expect([stored('readme'), registry.tracker.count('$hold')]).toEqual([['confirmed'], 0]),
    )
  },
)

onUnix('signals')('a client whose document could not be loaded connects again', async () => {
  const { url, database, start } = await setUp()
  await start()
  database.exec('ALTER TABLE documents RENAME TO away')
  const client = forTest(openDocument(url, 'readme'))
  await new Promise((resolve) => client.on('disconnect', resolve))
  database.exec('ALTER TABLE away RENAME TO documents')
  await waitFor(() => expect(client.isSynced).toBe(true))
})

onUnix('signals').each(['a handover', 'a reconnect of one'])(
  'idle users see each other again at once after %s',
  async (event) => {
    const { url, start } = await setUp()
    const old = await start()
    const clients = [forTest(openDocument(url, 'readme')), forTest(openDocument(url, 'readme'))]
    clients.forEach((client, at) => client.setAwarenessField('user', at))
    const seeEachOther = () =>
      expect(clients.map(({ awareness }) => awareness!.getStates().size)).toEqual([2, 2])
    await waitFor(seeEachOther)
    // Yjs renews an idle state after 15 s, which would hide the fault.
    for (const { awareness } of clients) clearInterval(awareness!._checkInterval as NodeJS.Timeout)
    const moved = event === 'a handover' ? clients : clients.slice(1)
    const gone = moved.map((client) => new Promise((resolve) => client.on('disconnect', resolve)))
    if (event === 'a handover') await start().then(() => stop(old))
    else moved[0]!.configuration.websocketProvider.webSocket!.close()
    await Promise.all(gone)
    await waitFor(() => expect(clients.map(({ isSynced }) => isSynced)).toEqual([true, true]))
    await waitFor(seeEachOther)
  },
)

const webSocketUrl = (address = ''): string => `ws://${address.replace('http://', '')}`
