import { getEventListeners } from 'node:events'
import { Presence } from 'phoenix'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { followPresence, shareState, type PresenceView } from '../../src/presence/browser/index.ts'

// sockets/page.extra.test.ts has a real browser and real servers.

let links: Link[] = []
let window: EventTarget
let document: EventTarget

/** Stands for the WebSocket of a browser. */
class Link extends EventTarget {
  readyState = 0
  readonly sent: string[] = []

  readonly url: string

  constructor(url: string) {
    super()
    this.url = url
    if (!url.startsWith('ws:')) throw new SyntaxError(`${url} is no URL`)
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

  close(code = 1006, reason = '') {
    this.readyState = 3
    this.dispatchEvent(Object.assign(new Event('close'), { code, reason }))
  }
}

beforeEach(() => {
  links = []
  window = new EventTarget()
  document = new EventTarget()
  vi.useFakeTimers()
    .stubGlobal('document', document)
    .stubGlobal('WebSocket', Link)
    .stubGlobal('addEventListener', window.addEventListener.bind(window))
    .stubGlobal('removeEventListener', window.removeEventListener.bind(window))
})
afterEach(() => void vi.useRealTimers().unstubAllGlobals())

const users = (...keys: string[]) =>
  Object.fromEntries(keys.map((key) => [key, { metas: [{ phx_ref: key }] }]))
const tell = (topic: string, event: string, payload: object) =>
  links.at(-1)!.receive(JSON.stringify({ topic, event, payload }))
const beat = (periodMs: number) => tell('any', 'heartbeat', { periodMs })

/** Lets time pass in steps. It fails where a loop would hang. */
async function until(isTrue: () => boolean, stepMs: number) {
  for (let steps = 0; steps < 1_000 && !isTrue(); steps++) await vi.advanceTimersByTimeAsync(stepMs)
  expect(isTrue()).toBe(true)
}

/** Opens the next connection of the page. */
async function accept() {
  await until(() => links.at(-1)?.readyState === 0, 10)
  links.at(-1)!.open()
}

/** The seconds until the page gives up its connection. Then it opens the next one. */
async function patience() {
  const [link, startedAt] = [links.at(-1)!, Date.now()]
  await until(() => link.readyState !== 1, 1_000)
  const seconds = (Date.now() - startedAt) / 1_000
  await accept()
  return seconds
}

async function openPage(url: Parameters<typeof followPresence>[0] = 'ws://server') {
  const views: PresenceView[] = []
  const socket = followPresence(url, (view) => views.push(view))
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
    { isLive: false, counts, rooms: { a: users('constructor') }, lastClose: { code: 1006, reason: '' } },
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

describe('what a page has sent while offline', () => {
  async function offlinePage() {
    const { socket } = await openPage()
    const share = shareState(socket)
    share('away')
    links[0]!.close()
    socket.send('queued')
    return { socket, share }
  }
  async function sentNext() {
    await accept()
    return links.at(-1)!.sent
  }

  test('arrives after a loss, and after reconnect', async () => {
    const { socket } = await offlinePage()
    socket.reconnect()
    expect(await sentNext()).toEqual(['queued', '"away"'])
  })

  test('arrives after a stay in the back/forward cache', async () => {
    await offlinePage()
    for (const type of ['pagehide', 'pageshow'])
      window.dispatchEvent(Object.assign(new Event(type), { persisted: true }))
    expect(await sentNext()).toEqual(['queued', '"away"'])
  })

  test.each([
    ['partysocket 1.3', {}],
    ['a partysocket without drainQueuedMessages', { drainQueuedMessages: undefined }],
  ])('is dropped by close with %s, and so is the shared state', async (_, methods) => {
    const { socket } = await offlinePage()
    Object.assign(socket, methods).close()
    socket.reconnect()
    socket.send('new')
    expect(await sentNext()).toEqual(['new'])
  })

  test('is dropped also if a listener sends it during close', async () => {
    vi.spyOn(console, 'warn').mockImplementationOnce(() => undefined)
    const { socket } = await openPage()
    socket.addEventListener('close', () => socket.send('bye'), { once: true })
    socket.close()
    socket.reconnect()
    expect(await sentNext()).toEqual([])
  })

  test.each([
    ['is forgotten', false, []],
    ['is kept if the listener has reconnected', true, ['"late"']],
  ])('a state that a listener shares during close %s', async (_, reconnects, sent) => {
    const { socket } = await openPage()
    const share = shareState(socket)
    const listener = () => {
      share('late')
      if (reconnects) socket.reconnect()
    }
    socket.addEventListener('close', listener, { once: true })
    socket.close()
    if (!reconnects) socket.reconnect()
    expect(await sentNext()).toEqual(sent)
  })

  test('the state is forgotten also if a listener of the close reconnects', async () => {
    const { socket } = await openPage()
    shareState(socket)('away')
    socket.addEventListener('close', () => socket.reconnect(), { once: true })
    socket.close()
    expect(await sentNext()).toEqual([])
  })

  test('a state that is shared after close is for the next connection', async () => {
    const { socket, share } = await offlinePage()
    socket.close()
    share('next')
    socket.reconnect()
    expect(await sentNext()).toEqual(['"next"'])
  })

  test('sharing undefined forgets the state', async () => {
    const { share } = await offlinePage()
    share(undefined)
    expect(await sentNext()).toEqual(['queued'])
  })

  test('does not reach the next user after a sign-out', async () => {
    const { socket, share } = await offlinePage()
    socket.close()
    socket.reconnect()
    const sent = await sentNext()
    tell('a', 'presence_state', {})
    share('here')
    expect(sent).toEqual(['"here"'])
  })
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

test('a diff shares the users and metas that it leaves alone, and changes no earlier view', async () => {
  const { views } = await openPage()
  const tabs = (...refs: string[]) => ({ metas: refs.map((phx_ref) => ({ phx_ref })) })
  tell('a', 'presence_state', { ...users('ada', '__proto__', 'eve', 'gone'), bob: tabs('1', '2') })
  const text = JSON.stringify(views[0])
  tell('a', 'presence_diff', {
    joins: { eve: tabs('3') },
    leaves: { bob: tabs('1'), ...users('gone', 'unknown') },
  })
  const [before, after] = views.map(({ rooms }) => rooms['a'])
  expect(JSON.stringify(views[0])).toBe(text)
  expect(after).toEqual({ ...users('ada', '__proto__'), eve: tabs('eve', '3'), bob: tabs('2') })
  for (const key of ['ada', '__proto__']) expect(after[key]).toBe(before[key])
  expect(after['bob'].metas[0]).toBe(before['bob'].metas[1])
})

test.each([Object.prototype, null])(
  'a room keeps the prototype %j that phoenix gives it, whatever its keys are',
  async (prototype) => {
    // It depends on the version of phoenix.
    const syncState = vi
      .spyOn(Presence, 'syncState')
      .mockImplementation((_, state: object) => Object.assign(Object.create(prototype) as object, state))
    onTestFinished(() => syncState.mockRestore())
    const { views } = await openPage()
    tell('a', 'presence_state', users('__proto__'))
    tell('a', 'presence_diff', { joins: users('constructor'), leaves: users('__proto__') })
    tell('a', 'presence_diff', { joins: users('__proto__'), leaves: users('toString') })
    for (const { rooms } of views) expect(Object.getPrototypeOf(rooms['a'])).toBe(prototype)
    expect(views.map(({ rooms }) => Object.keys(rooms['a']))).toEqual([
      ['__proto__'],
      ['constructor'],
      ['constructor', '__proto__'],
    ])
  },
)

test.each([
  ['presence_state', { rooms: { new: {} }, counts: {} }],
  ['presence_count', { rooms: {}, counts: { new: {} } }],
])(
  '6 s after the first %s of a connection, all that only the last one sent is removed',
  async (event, fields) => {
    const { views } = await openPage()
    const lateDiff = () => tell('old', 'presence_diff', { joins: users('bob'), leaves: {} })
    tell('old', 'presence_state', users('ada'))
    tell('old', 'presence_count', { keys: 1, metas: 1 })
    await patience()
    lateDiff()
    expect(views.at(-1)).toMatchObject({ isLive: false, rooms: { old: users('ada') } })
    tell('new', event, {})
    lateDiff()
    await vi.advanceTimersByTimeAsync(5_900)
    tell('new', event, {})
    expect([views.at(-1)!.rooms['old'], views.at(-1)!.counts['old']]).toEqual([
      users('ada'),
      { keys: 1, metas: 1 },
    ])
    await vi.advanceTimersByTimeAsync(100)
    lateDiff()
    expect(views.at(-1)).toEqual({ isLive: true, ...fields })
  },
)

test.each(['presence_state', 'presence_count'])(
  'the state is sent once more after the first %s of each connection',
  async (event) => {
    const { socket } = await openPage()
    shareState(socket)('away')
    for (const link of [0, 1]) {
      beat(15_000)
      links[link]!.receive('no JSON')
      expect(links[link]!.sent).toHaveLength(1)
      for (const topic of ['a', 'b']) tell(topic, event, {})
      expect(links[link]!.sent).toEqual(['"away"', '"away"'])
      await patience()
    }
  },
)

describe('a page in the back/forward cache', () => {
  const targetOf = (type: string) => (type === 'freeze' ? document : window)
  const fire = (type: string, persisted = true) =>
    targetOf(type).dispatchEvent(Object.assign(new Event(type), { persisted }))
  const states = async () => {
    await vi.advanceTimersByTimeAsync(10_000)
    return links.map(({ readyState }) => readyState)
  }

  test('has no connection, and gets one each time it returns', async () => {
    const { views } = await openPage()
    fire('pageshow')
    expect(await states()).toEqual([1])
    for (const closed of [[3], [3, 3]]) {
      tell('a', 'presence_state', {})
      fire('pagehide')
      expect([await states(), views.at(-1)!.isLive]).toEqual([closed, false])
      fire('pageshow')
      expect(await states()).toEqual([...closed, 0])
      await accept()
    }
  })

  test.each(['visibilitychange', 'freeze'])('sends its last messages, and closes at %s', async (last) => {
    const { socket } = await openPage()
    for (const type of ['pagehide', last]) targetOf(type).addEventListener(type, () => socket.send(type))
    for (const type of ['pagehide', last]) fire(type)
    expect(links).toMatchObject([{ sent: ['pagehide', last], readyState: 3 }])
  })

  test('differs from one that is unloaded or hidden, which leaves its socket to the browser', async () => {
    await openPage()
    for (const type of ['pagehide', 'visibilitychange', 'freeze']) fire(type, false)
    expect(await states()).toEqual([1])
  })

  test.each([
    ['pagehide pageshow visibilitychange', [3, 0]],
    ['close pagehide pageshow', [3]],
    ['pagehide close pageshow', [3]],
    ['pagehide reconnect', [3]],
    ['pagehide reconnect pageshow', [3, 0]],
    ['pagehide close pageshow reconnect', [3, 0]],
    ['close reconnect pagehide', [3]],
    ['close reconnect pagehide pageshow', [3, 0]],
  ])('after %s, has the connections %j', async (steps, expected) => {
    const { socket } = await openPage()
    for (const step of steps.split(' ')) {
      if (step === 'close' || step === 'reconnect') socket[step]()
      else fire(step)
    }
    expect(await states()).toEqual(expected)
    socket.close()
    const types = ['beforeunload', 'pagehide', 'pageshow', 'visibilitychange', 'freeze']
    expect(types.flatMap((type) => getEventListeners(targetOf(type), type))).toEqual([])
  })
})

test('a handshake has 15 s, however many have timed out', async () => {
  const { socket } = await openPage()
  const waits: number[] = []
  async function timeOut() {
    await until(() => links.at(-1)!.readyState === 0, 10)
    const [link, startedAt] = [links.at(-1)!, Date.now()]
    await until(() => link.readyState !== 0, 250)
    waits.push(Math.round((Date.now() - startedAt) / 1_000))
  }
  socket.reconnect()
  for (let count = 0; count < 6; count++) await timeOut()
  await accept()
  await vi.advanceTimersByTimeAsync(10_000)
  links.at(-1)!.close()
  await timeOut()
  expect(waits).toEqual([15, 15, 15, 15, 15, 15, 15])
})

test('a page that is closed during a handshake stays closed', async () => {
  const socket = followPresence('ws://server', () => undefined)
  await vi.advanceTimersByTimeAsync(1_000)
  socket.close()
  await vi.advanceTimersByTimeAsync(300_000)
  expect(links).toHaveLength(1)
})

test.each([
  [0, 500],
  [0.9, 1_400],
])('with the random number %d, a page returns %i ms after it gave up a hung server', async (number, ms) => {
  const random = vi.spyOn(Math, 'random').mockReturnValue(number)
  onTestFinished(() => random.mockRestore())
  const { socket } = await openPage()
  await vi.advanceTimersByTimeAsync(30_000 + ms - 10)
  expect(links.map(({ readyState }) => readyState)).toEqual([3])
  await vi.advanceTimersByTimeAsync(20)
  expect(links).toHaveLength(2)
  socket.reconnect()
  await vi.advanceTimersByTimeAsync(10)
  expect(links).toHaveLength(3)
})

const ADDRESS = new URL('ws://server/a')

test.each([ADDRESS, () => ADDRESS, () => Promise.resolve(ADDRESS)])('the url can be %s', async (url) => {
  await openPage(url)
  expect(links[0]!.url).toBe('ws://server/a')
})

test.each([
  [undefined, /is undefined: it must be a string/, 'ROLLCALL_INVALID_ARGUMENT'],
  [() => Promise.resolve(null), /is null: it must be a string/, 'ROLLCALL_INVALID_ARGUMENT'],
  ['server', /server is no URL/, undefined],
  [() => Promise.reject(new Error('no token')), /no token/, undefined],
])('the url %s is reported once, however often it fails', async (url, message, code) => {
  const logged = vi.spyOn(console, 'error').mockImplementation(() => undefined)
  onTestFinished(() => logged.mockRestore())
  const socket = followPresence(url as never, () => undefined)
  await vi.advanceTimersByTimeAsync(60_000)
  expect(socket.retryCount).toBeGreaterThan(3)
  socket.close()
  expect(
    logged.mock.calls.map(([, error]: Error[]) => [error.message, Reflect.get(error, 'code') as unknown]),
  ).toEqual([[expect.stringMatching(message), code]])
})

test('the view says why the last connection ended, until it is live again', async () => {
  const { socket, views } = await openPage()
  const lastClose = () => views.at(-1)!.lastClose
  links[0]!.close(4001, 'token expired')
  await accept()
  expect(lastClose()).toEqual({ code: 4001, reason: 'token expired' })
  tell('a', 'presence_state', {})
  expect(lastClose()).toBeUndefined()
  links[1]!.dispatchEvent(Object.assign(new Event('error'), { error: new Error('refused') }))
  expect(lastClose()).toEqual({ code: 1006, reason: '' })
  await accept()
  links[2]!.close(1008)
  expect(lastClose()).toEqual({ code: 1008, reason: '' })
  await accept()
  await patience()
  expect(lastClose()).toEqual({ code: 1006, reason: '' })
  socket.close()
  expect(lastClose()).toEqual({ code: 1000, reason: '' })
})

test('the late close of a connection that was given up does not count for the next one', async () => {
  const { views } = await openPage()
  await patience()
  links[0]!.close()
  links[1]!.close(4001, 'token expired')
  expect(views.at(-1)!.lastClose).toEqual({ code: 4001, reason: 'token expired' })
})

test('a failure of the url is reported again after a connection', async () => {
  const logged = vi.spyOn(console, 'error').mockImplementation(() => undefined)
  onTestFinished(() => logged.mockRestore())
  const urls = ['bad', 'ws://server', 'bad', 'ws://server']
  await openPage(() => urls.shift()!)
  await patience()
  expect(logged).toHaveBeenCalledTimes(2)
})

test('a page that gets another room with each connection does not collect them', async () => {
  const { views } = await openPage()
  for (const room of ['a', 'b', 'c']) {
    tell(room, 'presence_state', {})
    links.at(-1)!.close()
    await vi.advanceTimersByTimeAsync(10_000)
    await accept()
  }
  expect(Object.keys(views.at(-1)!.rooms)).toEqual(['c'])
})

test('no room or count is missing while slow lists arrive, or when that connection is lost too', async () => {
  const { views } = await openPage()
  const lists = [
    ['a', 'presence_count'],
    ['a', 'presence_state'],
    ['b', 'presence_state'],
    ['b', 'presence_count'],
  ]
  for (const [topic, event] of lists) tell(topic, event, {})
  views.length = 0
  for (const sent of [lists.slice(0, 1), lists]) {
    links.at(-1)!.close()
    await vi.advanceTimersByTimeAsync(10_000)
    await accept()
    for (const [topic, event] of sent) {
      tell(topic, event, {})
      await vi.advanceTimersByTimeAsync(5_000)
    }
  }
  await vi.advanceTimersByTimeAsync(10_000)
  expect(views.map(({ rooms, counts }) => [rooms, counts].flatMap(Object.keys).join(''))).toEqual(
    Array(7).fill('abab'),
  )
})

test.each([
  ['click 1001 list wait', []],
  ['click 1001 wait', [1001]],
  ['click 1001 close', [1001]],
  ['click 1001 close close wait', [1001]],
  ['click 1001 accept 1006 wait', [1006]],
  ['click 1001 accept 1001', [1001]],
  ['click wait 1001', [1001]],
  ['click 4001', [4001]],
  ['1001', [1001]],
])('Firefox closes the socket at a click on a link: "%s" shows the losses %j', async (steps, codes) => {
  const { socket, views } = await openPage()
  tell('a', 'presence_state', {})
  const actions: Record<string, () => unknown> = {
    accept,
    click: () => window.dispatchEvent(new Event('beforeunload')),
    close: () => socket.close(),
    list: () => accept().then(() => tell('a', 'presence_state', {})),
    wait: () => vi.advanceTimersByTimeAsync(6_000),
  }
  for (const step of steps.split(' ')) {
    if (step in actions) await actions[step]()
    else links.at(-1)!.close(Number(step))
  }
  expect(views.filter(({ isLive }) => !isLive).map(({ lastClose }) => lastClose!.code)).toEqual(codes)
})

test.each([
  ['14', 1, 0, 0],
  ['31 answer 14', 3, 1, 1],
  ['16 answerFirst 1', 2, 1, 1],
  ['16 answerFirst 1 reconnect 1 reconnect 20', 3, 1, 1],
  ['16 failFirst 1 answer 1', 2, 1, 2],
  ['1 reconnect reconnect 5 answer 14', 2, 1, 0],
  ['1 reconnect answer 1', 2, 0, 0],
  ['1 reconnect answer 1 answer 1', 2, 1, 0],
  ['1 close reconnect 6 answerFirst 1', 2, 0, 0],
  ['1 close answer 60', 1, 0, 0],
  ['1 reconnect 3 answer 9 answer 1', 2, 1, 0],
  ['1 close 60', 1, 0, 0],
  ['close 60', 1, 0, 0],
  ['1 close 60 reconnect 1 answer 1', 2, 1, 0],
])(
  'a url function that hangs: "%s" makes %i calls, %i connections and %i reports',
  async (steps, ...counts) => {
    const logged = vi.spyOn(console, 'error').mockImplementation(() => undefined)
    onTestFinished(() => logged.mockRestore())
    const calls: { resolve(url: string): void; reject(error: Error): void }[] = []
    const socket = followPresence(
      () => new Promise((resolve, reject) => void calls.push({ resolve, reject })),
      () => undefined,
    )
    onTestFinished(() => socket.close())
    const actions: Record<string, () => unknown> = {
      answer: () => calls.at(-1).resolve('ws://server'),
      answerFirst: () => calls[0].resolve('ws://server'),
      failFirst: () => calls[0].reject(new Error('aborted')),
      close: () => socket.close(),
      reconnect: () => socket.reconnect(),
    }
    // A number is a wait in seconds.
    for (const step of steps.split(' ')) {
      if (step in actions) actions[step]()
      else await vi.advanceTimersByTimeAsync(Number(step) * 1_000)
    }
    expect([calls.length, links.length, logged.mock.calls.length]).toEqual(counts)
  },
)

test.each(['reconnect', 'close reconnect'])(
  'after %s, no live view has a room or a count of the last user',
  async (steps) => {
    const { socket, views } = await openPage()
    for (const topic of ['lobby', 'board']) tell(topic, 'presence_state', users('ada'))
    tell('board', 'presence_count', { keys: 1, metas: 1 })
    views.length = 0
    for (const step of steps.split(' ') as ('close' | 'reconnect')[]) socket[step]()
    await accept()
    tell('lobby', 'presence_state', users('bob'))
    expect(views.filter(({ isLive }) => isLive)).toEqual([
      { isLive: true, rooms: { lobby: users('bob') }, counts: {} },
    ])
  },
)

test('a url function that calls reconnect each time gets a connection, and a report', async () => {
  const logged = vi.spyOn(console, 'error').mockImplementation(() => undefined)
  onTestFinished(() => logged.mockRestore())
  const socket = followPresence(
    async () => {
      await Promise.resolve()
      socket.reconnect()
      return 'ws://server'
    },
    () => undefined,
  )
  onTestFinished(() => socket.close())
  await accept()
  expect(logged).toHaveBeenCalledOnce()
  expect(String(logged.mock.lastCall)).toContain('reconnect() was called during 5 calls')
})
