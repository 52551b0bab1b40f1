import { once } from 'node:events'
import { Presence } from 'phoenix'
import type { Page } from 'playwright-core'
import { io, type Socket } from 'socket.io-client'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import type { PresenceDiff } from '../../src/presence/index.ts'
import { launch, skipReason } from '../page/browser/browser.ts'
import { Run } from './run.ts'

test.skipIf(skipReason !== undefined)('presence: browsers see the users of a killed server go', async () => {
  const example = new Run('presence/main.ts', [], { PORT: '0' })
  const browser = await launch()
  onTestFinished(() => browser.close())
  const context = await browser.newContext()
  const addressOf = (server: string) => example.line(new RegExp(`^${server}: (http\\S+) \\(pid (\\d+)\\)`))
  const errors: Error[] = []
  const open = async (server: string, user: string): Promise<Page> => {
    const page = (await context.newPage()).on('pageerror', (error) => errors.push(error))
    await page.goto((await addressOf(server))[1]!)
    await page.getByLabel('Your name').fill(user)
    await page.getByRole('button').click()
    return page
  }
  const expectUsers = async (pages: readonly Page[], users: readonly string[]): Promise<void> => {
    for (const page of pages)
      await expect.poll(() => page.locator('#lobby li').allTextContents()).toEqual(users)
  }

  const ada = await open('paris', 'ada')
  const odd = await open('oslo', '__proto__')
  const onRome = [await open('rome', 'ada'), await open('rome', '<b>grace</b>')]
  await expectUsers(
    [ada, odd, ...onRome],
    ['<b>grace</b>: here on rome', '__proto__: here on oslo', 'ada: here on paris, here on rome'],
  )

  await expect.poll(() => ada.getByRole('status').textContent()).toBe('3 online')
  await ada.getByLabel('Follow these names').fill('__proto__, linus')
  await expect
    .poll(() => ada.locator('#friends li').allTextContents())
    .toEqual(['__proto__: here on oslo', 'linus: offline'])

  const nameless = new WebSocket((await addressOf('paris'))[1]!)
  expect((await once(nameless, 'close'))[0]).toBe(1008)

  await odd.getByLabel('I am away').check()
  process.kill(Number((await addressOf('rome'))[2]), 'SIGKILL')
  await expectUsers([ada, odd], ['__proto__: away on oslo', 'ada: here on paris'])
  await expectUsers(onRome, [])
  await example.line(/^paris: <b>grace<\/b> is offline/)
  expect(example.lines.filter((line) => line.startsWith('paris: ada'))).toEqual(['paris: ada is online'])

  await odd.close()
  await expectUsers([ada], ['ada: here on paris'])
  expect(errors).toEqual([])
  // The servers end with the program that has started them.
  example.signal('SIGTERM')
  await example.end()
})

test('presence: users of two Socket.IO servers see each other come and go', async () => {
  const READY = /^(http\S+), join (.+)/
  const first = new Run('presence/socket-io.ts')
  const [, firstUrl = '', join = ''] = await first.line(READY)
  const second = new Run('presence/socket-io.ts', join.split(' '))
  const [, secondUrl = ''] = await second.line(READY)
  const connect = (url: string, user: unknown): Socket => {
    const socket = io(url, { auth: { user }, forceNew: true, reconnection: false })
    onTestFinished(() => void socket.disconnect())
    return socket
  }

  let state: object = {}
  const users = (): string[] => Object.keys(state).toSorted()
  connect(firstUrl, 'ada')
    .on('presence_state', (all: object) => (state = Presence.syncState(state, all) as object))
    .on('presence_diff', (diff: PresenceDiff) => (state = Presence.syncDiff(state, diff) as object))
  const grace = connect(secondUrl, 'grace')
  connect(secondUrl, 'constructor')
  connect(secondUrl, 7.5)
  await second.line(/key must be/)
  await expect.poll(users).toEqual(['ada', 'constructor', 'grace'])
  grace.disconnect()
  await expect.poll(users).toEqual(['ada', 'constructor'])
  second.signal('SIGTERM')
  await expect.poll(users).toEqual(['ada'])
  expect((await second.end()).code, second.lines.join('\n')).toBe(0)
})
