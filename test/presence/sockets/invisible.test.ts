import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { createTracker } from '../../../src/index.ts'
import { createPresence } from '../../../src/presence/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'

test('the recipe hides all tabs of a user, also new ones, and brings back those that are still open', async () => {
  const { setStatus, setInvisible } = (await import(
    `data:text/javascript,${encodeURIComponent(readFileSync('examples/presence/invisible.mjs', 'utf8'))}`
  )) as Record<string, (...args: unknown[]) => void>
  await using tracker = await createTracker({ cluster: CLUSTER })
  const presence = createPresence(tracker, { graceMs: 0 })
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  onTestFinished(() => server.close())
  await once(server, 'listening')
  const enter = async (user: string, tab: number) => {
    const client = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`)
    onTestFinished(() => client.terminate())
    const opened = once(client, 'open')
    const [socket] = (await once(server, 'connection')) as [WebSocket]
    await opened
    setStatus(presence, socket, user, { tab })
    return socket
  }
  const tabs = () =>
    Object.values(presence.list('room:lobby')).flatMap(({ metas }) => metas.map(({ tab }) => tab))
  const [first] = [await enter('ada', 1), await enter('ada', 2), await enter('bob', 3)]
  setInvisible(presence, 'ada', true)
  await enter('ada', 4)
  expect(tabs()).toEqual([3])
  first.terminate()
  setInvisible(presence, 'ada', false)
  expect(tabs().toSorted()).toEqual([2, 3, 4])
})
