import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { followPresence, shareState, type PresenceView } from '../../src/presence/browser/index.ts'

// sockets/page.extra.test.ts has a real browser and real servers.

let links: Link[] = []

/** Stands for the WebSocket of a browser. */
class Link extends EventTarget {
  readyState = 0
  readonly sent: string[] = []

  constructor() {
    super()
    links.push(this)
  }

  open() {
    this.readyState = 1
    this.dispatchEvent(new Event('open'))
  }

  receive(data: unknown) {
    this.dispatchEvent(new MessageEvent('message', { data }))
  }

  send(text: string) {
    this.sent.push(text)
  }

  close() {
    this.readyState = 3
    this.dispatchEvent(Object.assign(new Event('close'), { code: 1006, reason: '' }))
  }
}

beforeEach(() => {
  links = []
  vi.useFakeTimers().stubGlobal('WebSocket', Link)
})
afterEach(() => void vi.useRealTimers().unstubAllGlobals())

const users = (...keys: string[]) =>
  Object.fromEntries(keys.map((key) => [key, { metas: [{ phx_ref: key }] }]))
const tell = (topic: string, event: string, payload: object) =>
  links.at(-1)!.receive(JSON.stringify({ topic, event, payload }))
const beat = (periodMs: number) => tell('any', 'heartbeat', { periodMs })

/** Opens the next connection of the page. */
async function accept() {
  while (links.at(-1)?.readyState !== 0) await vi.advanceTimersByTimeAsync(10)
  links.at(-1)!.open()
}

/** The seconds until the page gives up its connection. Then it opens the next one. */
async function patience() {
  const [link, startedAt] = [links.at(-1)!, Date.now()]
  while (link.readyState === 1) await vi.advanceTimersByTimeAsync(1_000)
  const seconds = (Date.now() - startedAt) / 1_000
  await accept()
  return seconds
}

async function openPage() {
  const views: PresenceView[] = []
  const socket = followPresence('ws://server', (view) => views.push(view))
  onTestFinished(() => socket.close())
  await accept()
  return { socket, views }
}

test('each change is a new view, and the last one stays while the server is lost', async () => {
  const { views } = await openPage()
  tell('a', 'presence_count', { keys: 1, metas: 1 })
  tell('a', 'presence_state', users('ada'))
  tell('a', 'presence_diff', { joins: users('constructor'), leaves: users('ada') })
  links[0]!.close()
  await accept()
  tell('a', 'presence_state', users('bob'))
  const counts = { a: { keys: 1, metas: 1 } }
  expect(JSON.parse(JSON.stringify(views))).toEqual([
    { isLive: true, counts, rooms: {} },
    { isLive: true, counts, rooms: { a: users('ada') } },
    { isLive: true, counts, rooms: { a: users('constructor') } },
    { isLive: false, counts, rooms: { a: users('constructor') } },
    { isLive: true, counts, rooms: { a: users('bob') } },
  ])
})

test.each(['left', 'constructor'])(
  'the forgotten room %s ignores late diffs, and returns with its state',
  async (topic) => {
    const { socket, views } = await openPage()
    for (const each of ['kept', topic]) {
      tell(each, 'presence_state', users('ada'))
      tell(each, 'presence_count', { keys: 1, metas: 1 })
    }
    socket.forget(topic)
    tell(topic, 'presence_diff', { joins: users('bob'), leaves: {} })
    expect(views.at(-1)).toEqual({
      isLive: true,
      rooms: { kept: users('ada') },
      counts: { kept: { keys: 1, metas: 1 } },
    })
    tell(topic, 'presence_state', users('eve'))
    expect(views.at(-1)!.rooms[topic]).toEqual(users('eve'))
  },
)

test('a silent server is given up after two periods, and after twice as many until one has sent its list', async () => {
  await openPage()
  expect(await patience()).toBe(30)
  beat(1_000)
  expect(await patience()).toBe(4)
  tell('a', 'presence_state', {})
  beat(3_000)
  expect(await patience()).toBe(6)
})

test("the program's own messages are no fault, and show that the server lives", async () => {
  const { views } = await openPage()
  for (const data of ['pong', 'null', new ArrayBuffer(1), '{"event":"heartbeat"}', '{"event":"chat"}']) {
    await vi.advanceTimersByTimeAsync(20_000)
    links[0]!.receive(data)
  }
  expect([views, links.length]).toEqual([[], 1])
})

test('a page that closes its socket in show stays closed', async () => {
  const socket = followPresence('ws://server', () => socket.close())
  await accept()
  tell('a', 'presence_state', {})
  await vi.advanceTimersByTimeAsync(300_000)
  expect(links).toHaveLength(1)
})

test('each connection gets the last state once', async () => {
  const { socket } = await openPage()
  const share = shareState(socket)
  await patience()
  share({ status: 'here' })
  links[1]!.close()
  share({ status: 'busy' })
  share({ status: 'away' })
  await accept()
  await patience()
  const away = '{"status":"away"}'
  expect(links.map(({ sent }) => sent)).toEqual([[], ['{"status":"here"}'], [away], [away]])
})

test('a page is not live before its first list', async () => {
  const { socket, views } = await openPage()
  socket.forget('a')
  expect(views).toEqual([{ isLive: false, rooms: {}, counts: {} }])
})

test('a page waits about a second before it connects again after a short connection', async () => {
  const random = vi.spyOn(Math, 'random').mockReturnValue(0.5)
  onTestFinished(() => random.mockRestore())
  await openPage()
  links[0]!.close()
  await vi.advanceTimersByTimeAsync(990)
  expect(links).toHaveLength(1)
  await vi.advanceTimersByTimeAsync(20)
  expect(links).toHaveLength(2)
})
