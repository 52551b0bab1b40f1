import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { bundled } from '../../test/support/bundled.ts'
import { Fleet, until, type Child } from '../../test/processes/fleet.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { measure } from '../peers/measure.ts'
import type { ChatCommands } from './chat-server.ts'
import { Page, Visitor } from './visitors.ts'

interface Chat {
  readonly child: Child<ChatCommands>
  readonly port: number
  readonly page: Page
}

const PER_SECOND = 1_000
const HEADS = [
  'one room, 1,000 users a second',
  'sends for each user',
  'CPU of the servers',
  'longest block',
  'longest wait for the list',
  'all is shown after',
]

/**
 * A crowd enters one room over real WebSockets, changes its status, moves to other servers, and leaves. The servers use `ws` and
 * `flush: 'eager'`. One more client at each server applies all messages. The last column is the time from the first user until
 * these clients show the right list.
 */
export async function crowd(): Promise<string> {
  const open = async (): Promise<Fleet<ChatCommands>> =>
    new Fleet(await bundled(new URL('./chat-server.ts', import.meta.url)))
  const small = await measure({ name: 'a crowd at one server', open }, atOneServer)
  const large = await measure({ name: 'a crowd at three servers', open }, atThreeServers)
  return markdownTable(HEADS, [...small, ...large])
}

async function atOneServer(fleet: Fleet<ChatCommands>): Promise<string[][]> {
  const chats = await startChats(fleet, 1)
  return [await step('2,000 enter a single server', chats, 2_000, 'here', (user) => enter(chats, user))]
}

async function atThreeServers(fleet: Fleet<ChatCommands>): Promise<string[][]> {
  const size = 5_000
  const all = await startChats(fleet, 3)
  const [first, others] = [all.slice(0, 1), all.slice(1)]
  const visitors: Visitor[] = []
  return [
    await step(
      '5,000 enter one of three servers',
      all,
      size,
      'here',
      (user) => (visitors[user] = enter(first, user)),
    ),
    await step('… each changes its status', all, size, 'away', (user) => {
      visitors[user]?.say('away')
    }),
    await step('… it is killed, and they enter the two others', others, size, 'here', (user) => {
      if (user === 0) first[0]?.child.signal('SIGKILL')
      return (visitors[user] = enter(others, user))
    }),
    await step('… they leave', others, size, 'gone', (user) => {
      visitors[user]?.leave()
    }),
  ]
}

const enter = (chats: readonly Chat[], user: number): Visitor =>
  new Visitor(chats[user % chats.length]?.port ?? NaN, `user${user}`)

async function startChats(fleet: Fleet<ChatCommands>, count: number): Promise<Chat[]> {
  const secret = randomBytes(32).toString('hex')
  const seeds: string[] = []
  const chats: Chat[] = []
  while (chats.length < count) {
    const child = fleet.spawn()
    const { port, addresses } = await child.ask('open', secret, seeds)
    seeds.push(...addresses)
    chats.push({ child, port, page: new Page(port) })
  }
  await until(() => chats.every(({ page }) => page.pages === count), { what: 'the servers meet' })
  return chats
}

/**
 * Lets each user act once, and waits until a page at each server shows them all with `status`. Returns a row of the table.
 *
 * @param act - returns the visitor, if the user has entered
 */
async function step(
  title: string,
  chats: readonly Chat[],
  size: number,
  status: 'here' | 'away' | 'gone',
  act: (user: number) => unknown,
): Promise<string[]> {
  const takeCosts = () => Promise.all(chats.map(({ child }) => child.ask('takeCosts')))
  await takeCosts()
  const start = performance.now()
  const newcomers: Visitor[] = []
  for (let user = 0; user < size; user++) {
    const waitMs = start + (user * 1_000) / PER_SECOND - performance.now()
    if (waitMs > 0) await setTimeout(waitMs)
    const visitor = act(user)
    if (visitor instanceof Visitor) newcomers.push(visitor)
  }
  const isDone = (): boolean =>
    newcomers.every(({ waitMs }) => waitMs !== undefined) &&
    chats.every(({ page }) => page.shows(status === 'gone' ? 0 : size, status))
  await until(isDone, { what: title, deadlineMs: 60_000 })
  const elapsedMs = performance.now() - start
  const costs = await takeCosts()
  const sum = (cost: 'sends' | 'cpuMs'): number => costs.reduce((all, each) => all + each[cost], 0)
  return [
    title,
    (sum('sends') / size).toFixed(1),
    formatTime(sum('cpuMs')),
    formatTime(Math.max(...costs.map(({ blockMs }) => blockMs))),
    newcomers.length === 0 ? '–' : formatTime(Math.max(...newcomers.map(({ waitMs = NaN }) => waitMs))),
    formatTime(elapsedMs),
  ]
}
