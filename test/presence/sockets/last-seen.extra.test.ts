import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { lastSeenSchema, readLastSeen } from '../../../src/presence/postgres/index.ts'
import { mustSkip } from '../../support/programs.ts'
import { missingPostgres, startPostgres } from './postgres.ts'
import { createSite, type Server } from './site.ts'

/** A server compares only after `downPeriodMs`. */
const PERIODS = { broadcastPeriodMs: 250, downPeriodMs: 6_000 }

test.skipIf(mustSkip('last seen', missingPostgres))(
  'the table is right after a deployment, a kill, a stop of all, and a kill of all',
  async () => {
    const { database, pool } = await startPostgres()
    await pool.query(lastSeenSchema())
    const site = await createSite({ database, graceMs: 500, periods: PERIODS })
    const servers: Server[] = []
    for (let count = 0; count < 3; count++) servers.push(await site.start(servers))
    const sockets = new Map<string, WebSocket>()
    onTestFinished(() => sockets.forEach((socket) => socket.terminate()))
    /** A third of the users stay, a third leave with their server, and a third leave at once. */
    const enter = async (server: Server, wave: string) => {
      const keys = ['stays', 'ends', 'visits'].flatMap((kind) => [1, 2, 3].map((n) => `${kind}-${wave}-${n}`))
      await Promise.all(keys.map((key) => connect(server, key)))
      for (const key of keys) if (key.startsWith('visits')) sockets.get(key)!.close()
    }
    const connect = (server: Server, key: string) => {
      const socket = new WebSocket(`ws://127.0.0.1:${server.port}/${key}`).on('error', () => undefined)
      sockets.set(key, socket)
      return once(socket, 'message')
    }
    const isOpen = (key: string) => sockets.get(key)!.readyState === WebSocket.OPEN
    const expectTruth = () =>
      expect
        .poll(async () => {
          const { rows } = await pool.query<{ key: string; online: boolean }>('SELECT * FROM last_seen')
          const table = new Map(rows.map(({ key, online }) => [key, online]))
          return [...sockets.keys()].filter((key) => table.get(key) !== isOpen(key))
        })
        .toEqual([])

    for (const [wave, signal] of (['SIGTERM', 'SIGTERM', 'SIGTERM', 'SIGKILL'] as const).entries()) {
      const old = servers.shift()!
      await enter(old, `${wave}`)
      if (signal === 'SIGKILL') await expectTruth()
      const moving = [...sockets].filter(
        ([key, { url }]) => isOpen(key) && url.includes(`:${old.port}/stays`),
      )
      await old.end(signal)
      await Promise.all(moving.map(([key]) => connect(servers[0], key)))
      servers.push(await site.start(servers))
    }
    await expectTruth()
    expect([...sockets.keys()].filter(isOpen)).toHaveLength(12)

    await Promise.all(servers.map((server) => server.end('SIGTERM')))
    expect((await pool.query('SELECT * FROM last_seen WHERE online')).rows).toEqual([])

    const lone = await site.start([])
    await enter(lone, 'lone')
    await expectTruth()
    const enteredAt = Date.now()
    const comparison = "SELECT at FROM last_seen WHERE topic = 'rollcall/last-seen' AND key = repeat('0', 32)"
    await expect
      .poll(async () => Number((await pool.query<{ at: Date }>(comparison)).rows[0]?.at))
      .toBeGreaterThan(enteredAt)
    await lone.end('SIGKILL')
    const killedAt = Date.now()
    const next = await site.start([])
    await enter(next, 'next')
    await expectTruth()
    const { since } = (await readLastSeen(pool, 'room', ['stays-lone-1'])).get('stays-lone-1')!
    expect(since).toSatisfy((ms) => ms > enteredAt && ms <= killedAt)
  },
)

test.skipIf(mustSkip('last seen', missingPostgres))(
  'the table is right after an outage of the database, during which the reporter is killed',
  async () => {
    const postgres = await startPostgres()
    const { database, pool } = postgres
    await pool.query(lastSeenSchema())
    const site = await createSite({ database, graceMs: 500, periods: PERIODS })
    const servers: Server[] = []
    for (let count = 0; count < 3; count++) servers.push(await site.start(servers))
    const connect = async (server: Server, key: string) => {
      const socket = new WebSocket(`ws://127.0.0.1:${server.port}/${key}`).on('error', () => undefined)
      onTestFinished(() => socket.terminate())
      await once(socket, 'message')
      return socket
    }
    const rows = async () =>
      (
        await pool.query<{ key: string; online: boolean; since: Date }>(
          "SELECT * FROM last_seen WHERE topic = 'room' ORDER BY key",
        )
      ).rows
    const states = async () => (await rows()).map(({ key, online }) => `${key} ${online}`)
    const [early, late] = [await connect(servers[1], 'early'), await connect(servers[2], 'late')]
    await connect(servers[0], 'killed')
    await expect.poll(states).toEqual(['early true', 'killed true', 'late true'])

    await postgres.stop()
    early.close()
    await connect(servers[1], 'came')
    // The other servers must forget the leave, so that no repeat has it.
    await setTimeout(PERIODS.downPeriodMs + 5_000)
    const killedAt = Date.now()
    late.close()
    await servers[0].end('SIGKILL')
    await postgres.start()

    await expect.poll(states).toEqual(['came true', 'early false', 'killed false', 'late false'])
    const [, lost, ...known] = (await rows()).map(({ since }) => since.getTime() - killedAt)
    expect(lost).toBeLessThan(-PERIODS.downPeriodMs)
    for (const ms of known) expect(ms).toSatisfy((each) => each >= 0 && each < 5_000)
  },
)
