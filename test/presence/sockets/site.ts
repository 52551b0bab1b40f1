import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { projectWithPackage } from '../../support/bundled.ts'
import { CLUSTER } from '../../support/cluster-name.ts'

/** A server as the guide says. With a database, it records the last seen. With `name`, it adds that to each user. */
const SERVER = `import { once } from 'node:events'
import pg from 'pg'
import { createTracker } from 'rollcall'
import { createPresence, guardSocket } from 'rollcall/presence'
import { recordLastSeen } from 'rollcall/presence/postgres'
import { WebSocketServer } from 'ws'

const { node, periods, database, name, port = 0, graceMs } = JSON.parse(process.argv[2])
const tracker = await createTracker({ ...node, ...periods })
const fetch = name && ((_, users) => new Map(Object.keys(users).map((key) => [key, { name }])))
const presence = createPresence(tracker, { fetch, graceMs })
const pool = database && new pg.Pool(database).on('error', () => {})
const written = pool && recordLastSeen(presence, pool, { comparePeriodMs: 1_000 })
const server = new WebSocketServer({ host: '127.0.0.1', port }).on('connection', (socket, { url }) => {
  const send = guardSocket(socket, { pingPeriodMs: 1_500 })
  presence.set(socket, 'room', url.slice(1))
  presence.subscribe('room', send, { until: socket })
  socket.on('message', (data) => presence.set(socket, 'room', url.slice(1), JSON.parse(data)))
})
await once(server, 'listening')
process.on('disconnect', () => process.exit())
process.send({ port: server.address().port, addresses: tracker.addresses })
await once(process, 'SIGTERM')
server.close()
for (const socket of server.clients) socket.terminate()
await tracker.close()
await written?.()
await pool?.end()
process.channel.unref() // so it ends only if no timer is left
`

export interface Server {
  readonly port: number
  readonly addresses: string[]
  readonly child: ChildProcess
  end(signal: NodeJS.Signals): Promise<unknown>
}

/** A folder with the package and the files of the guide, and a function that starts a server of one cluster there. */
export async function createSite(shared: object = {}) {
  const folder = await mkdtemp(join(await projectWithPackage(), 'site-'))
  const files = {
    'use-presence.js': await readFile('examples/presence/use-presence.js', 'utf8'),
    'server.mjs': SERVER,
  }
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text)
  async function start(seeds: readonly Server[], options: object = {}): Promise<Server> {
    const node = { cluster: CLUSTER, join: seeds.flatMap(({ addresses }) => addresses) }
    const child = fork(join(folder, 'server.mjs'), [JSON.stringify({ node, ...shared, ...options })], {
      execArgv: [],
    })
    const ended = once(child, 'exit')
    const end = (signal: NodeJS.Signals) => (child.kill(signal), ended)
    onTestFinished(() => end('SIGKILL').then(() => undefined))
    const [started] = (await Promise.race([once(child, 'message'), ended])) as unknown[]
    if (typeof started !== 'object') throw new Error('the server did not start')
    return { ...(started as Server), child, end }
  }
  return { folder, start }
}
