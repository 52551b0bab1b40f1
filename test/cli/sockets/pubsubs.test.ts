import { join } from 'node:path'
import { expect, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { printPubSubs } from '../../../src/console/output/pubsubs.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { serveHttp } from '../../../src/http/server.ts'
import { createPubSub } from '../../../src/pubsub/index.ts'
import { MemoryNetwork } from '../../../src/testing/memory/network.ts'
import { memoryTransport } from '../../../src/testing/memory/transport.ts'
import { makeFolder, runLines, startRegistry } from '../../console/fixtures.ts'
import { reportLoss } from '../../registry/operations/journal/report-loss.ts'
import { waitFor } from '../../support/wait-for.ts'
import { linesOf, runCommand } from '../run-command.ts'

const cellsOf = (text: string): string[][] => linesOf(text).map((line) => line.split(/ {2,}/))

/** `a` and `b` are members of a pubsub. The agent, which is asked, is none. */
async function open(name: string) {
  const network = new MemoryNetwork()
  const start = (name: string) =>
    startRegistry({
      name,
      transport: memoryTransport(network, { address: `/memory/${name}`, join: ['/memory/agent'] }),
    })
  const [agent, a, b] = [await start('agent'), await start('a'), await start('b')]
  await Promise.all([a, b].map((registry) => createPubSub(registry, { name }).whenReady()))
  await waitFor(async () =>
    expect((await agent.pubsubs())[0]?.members).toMatchObject([{ streams: 1 }, { streams: 1 }]),
  )
  const { path } = await openConsole(agent, { path: join(await makeFolder(), 'c.sock') })
  const { url } = await serveHttp(agent, { port: 0 })
  return { agent, a, b, path, url }
}

test('the command, the console and the HTTP API give one answer', async () => {
  const { agent, path, url } = await open('a/b &ü')
  const members = [
    ['pubsub', 'member', 'waiting', 'bytes', 'oldest', 'dropped', 'lost', 'ways'],
    ['a/b &ü', 'a', '0', '0', '0.0 s', '0', '0', '1 by stream'],
    ['a/b &ü', 'b', '0', '0', '0.0 s', '0', '0', '1 by stream'],
  ]
  const all = await runCommand(['pubsubs', '--socket', path])
  expect([all.code, cellsOf(all.out)]).toEqual([EXIT.ok, members])
  expect(await runLines(path, 'pubsubs()\n')).toBe(all.out)

  const one = await runCommand(['pubsubs', 'a/b &ü', '--url', url, '--timeout-ms', '5000'])
  expect(cellsOf(one.out)).toEqual([
    ...members,
    [''],
    ['from', 'to', 'waiting', 'bytes', 'oldest', 'dropped', 'way'],
    ['b', 'a', '0', '0', '0.0 s', '0', 'stream'],
    ['a', 'b', '0', '0', '0.0 s', '0', 'stream'],
  ])
  expect(await runLines(path, "pubsubs('a/b &ü')\n")).toBe(one.out)
  expect((await runCommand(['pubsubs', 'other', '--url', url])).out).toBe('(no pubsubs)\n')

  const { out } = await runCommand(['pubsubs', '--socket', path, '--json'])
  expect(JSON.parse(out)).toEqual(await agent.pubsubs())
  expect(await (await fetch(`${url}/v1/pubsubs`)).json()).toEqual({ pubsubs: JSON.parse(out) as unknown })
  expect((await fetch(`${url}/v1/pubsubs?timeoutMs=5`)).status).toBe(400)
})

test('losses are listed, and names cannot control the terminal', async () => {
  const { agent, a, b, path } = await open('chat\u202e')
  reportLoss(b, { name: 'chat\u202e', node: a.tracker.id, side: 'receiver', reason: 'gap', count: 148 })
  const { out } = await runCommand(['pubsubs', '--socket', path])
  expect(out).toMatch(/^chat\\u\{202e\} +b .* 148 /m)
  expect(out).toMatch(
    /^Recent losses:\n\d+\.\d s ago, b missed 148 messages of the pubsub chat\\u\{202e\} from a/m,
  )
  expect(out).not.toContain('\u202e')

  const [chat] = await agent.pubsubs()
  const unknown = { behindMs: null, waiting: null, lost: null, sockets: null, streams: null }
  const members = [
    { ...chat!.members[0]!, ...unknown, unknown: 'it has only just joined' },
    { ...chat!.members[1]!, behind: true, behindMs: 6_500, publishOnly: true, sockets: 2 },
    { ...chat!.members[1]!, streams: 0, subscribedOnly: true },
  ]
  const text = printPubSubs([{ name: 'chat', members, complete: false, losses: [] }], Infinity, false)
  expect(cellsOf(text).slice(1)).toEqual([
    ['chat', 'a', '?', '0', '?', '0', '?', '?', 'figures unknown: it has only just joined'],
    ['chat', 'b', '0', '0', '6.5 s', '0', '148', '2 by socket, 1 by stream', 'behind, only publishes'],
    ['chat', 'b', '0', '0', '0.0 s', '0', '148', 'none', 'only subscribed topics'],
    [''],
    [expect.stringContaining('more may wait')],
  ])
})
