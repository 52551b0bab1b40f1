import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { createTracker } from '../../../src/node/create.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import type { Tracker } from '../../../src/tracker/tracker.ts'
import { MemoryNetwork } from '../../../src/testing/memory/network.ts'
import { memoryTransport } from '../../../src/testing/memory/transport.ts'
import { makeFolder, runLines, startRegistry } from '../../console/fixtures.ts'
import { waitFor } from '../../support/wait-for.ts'
import { linesOf, runCommand, startCommand } from '../run-command.ts'

async function startTracker(network = new MemoryNetwork(), name = 'chat-1'): Promise<Tracker> {
  const transport = memoryTransport(network, { address: `/memory/${name}`, join: ['/memory/chat-1'] })
  const tracker = await createTracker({ transport, name })
  onTestFinished(() => tracker.close())
  return tracker
}

/** Opens a console, and lets two users join the lobby. */
async function open(subject: Registry | Tracker) {
  const tracker = 'tracker' in subject ? subject.tracker : subject
  const { path } = await openConsole(subject, { path: join(await makeFolder(), 'c.sock') })
  const monitor = new Monitor()
  onTestFinished(() => monitor.close())
  tracker.track(monitor, 'lobby', 'bob', { status: 'in \u202Ereverse' })
  tracker.track(monitor, 'lobby', 'ada', 1)
  return { path, socket: ['--socket', path] }
}

const TOPICS = ['topic  entries', '$node  1', 'lobby  2']
const LOBBY = [
  'key  node    meta',
  'ada  chat-1  1',
  String.raw`bob  chat-1  {"status":"in \u{202e}reverse"}`,
]

describe.each([
  ['tracker', () => startTracker()],
  ['registry', () => startRegistry({ name: 'chat-1' })],
])('the console of a %s', (_, start: () => Promise<Registry | Tracker>) => {
  test('answers the commands topics and list', async () => {
    const { socket } = await open(await start())
    expect(linesOf((await runCommand(['topics', ...socket])).out)).toEqual(TOPICS)
    expect(linesOf((await runCommand(['list', 'lobby', ...socket])).out)).toEqual(LOBBY)
    expect(await runCommand(['list', 'empty', ...socket])).toMatchObject({
      code: EXIT.ok,
      out: '(no entries)\n',
    })
    expect(JSON.parse((await runCommand(['list', 'lobby', '--json', ...socket])).out)).toMatchObject([
      { topic: 'lobby', key: 'ada', meta: 1, nodeName: 'chat-1' },
      { key: 'bob' },
    ])
  })

  test('has topics, list and the tracker in a session', async () => {
    const { path } = await open(await start())
    const shown = await runLines(path, "topics()\nlist('lobby')\ntracker.count('lobby')\nnodes()[0].name\n")
    expect(linesOf(shown)).toEqual([...TOPICS, ...LOBBY, '2', "'chat-1'"])
  })

  test('has metrics of entries and topics', async () => {
    const { socket } = await open(await start())
    const lines = linesOf((await runCommand(['metrics', ...socket])).out)
    expect(lines).toEqual(
      expect.arrayContaining([
        'rollcall_entries{kind="own"} 2',
        'rollcall_topics 1',
        'rollcall_limit_usage_ratio{limit="entries"} 0.000008',
        'rollcall_nodes{status="up"} 1',
      ]),
    )
  })
})

describe('the console of a tracker', () => {
  test('has nothing about services, and says so', async () => {
    const { path, socket } = await open(await startTracker())
    const { code, errors } = await runCommand(['services', ...socket])
    expect([code, errors]).toEqual([EXIT.usage, expect.stringContaining('needs a registry')])
    expect((await runCommand(['metrics', ...socket])).out).not.toMatch(/^rollcall_(services|lookups)/m)
    expect(await runLines(path, 'help()\n')).not.toContain('lookup(')
  })

  test('prints events, and is gone when the tracker has closed', async () => {
    const network = new MemoryNetwork()
    const tracker = await startTracker(network)
    const { path, socket } = await open(tracker)
    const events = startCommand(['events', ...socket])
    await waitFor(() => expect(tracker.listenerCount('node_up')).toBe(1))
    await startTracker(network, 'chat-2')
    await waitFor(() => expect(events.out()).toMatch(/node_up +chat-2/))
    await tracker.close()
    expect(existsSync(path)).toBe(false)
    await events.code
    expect(events.errors()).toContain('tracker has closed')
  })
})
