import type ReconnectingWebSocket from 'partysocket/ws'
import { Presence } from 'phoenix'
import type { JsonObject } from '../../core/json.ts'
import type { PresenceCount, PresenceDiff, PresenceState } from '../types.ts'
import { connect } from './socket.ts'

/** What a page knows. Each change makes a new object. */
export interface PresenceView<Meta = JsonObject> {
  /** While it is false, the other fields are the last known state. */
  readonly isLive: boolean
  /** The result of `list` for each topic of `subscribe`. */
  readonly rooms: Readonly<Record<string, PresenceState<Meta>>>
  /** The result of `count` for each topic of `subscribeCount`. */
  readonly counts: Readonly<Record<string, PresenceCount>>
  /** Why the last connection ended. It is absent before the first close, and while the view is live. */
  readonly lastClose?: { readonly code: number; readonly reason: string }
}

/**
 * A WebSocket of the package `partysocket`. `close()` stops following, and drops the messages that wait for a connection
 * and the state of `shareState`. `reconnect()` alone keeps them, so call `close()` before you connect for another user.
 */
export interface PresenceSocket extends ReconnectingWebSocket {
  /**
   * Removes a topic from the view, until the server sends its whole state or its count again.
   *
   * A `presence_count` that is still on its way puts the topic back. So call this after the server has confirmed the leave.
   */
  forget(topic: string): void
}

type Message = { readonly topic: string } & (
  | { readonly event: 'heartbeat'; readonly payload?: { readonly periodMs?: number } }
  | { readonly event: 'presence_state'; readonly payload: PresenceState }
  | { readonly event: 'presence_diff'; readonly payload: PresenceDiff }
  | { readonly event: 'presence_count'; readonly payload: PresenceCount }
)

/** The default of `guardSocket`. It holds until the first heartbeat. */
const PERIOD_MS = 15_000
/** After so many periods without a message, the server counts as hung. */
const SILENT_PERIODS = 2
/** How long the next list of a new connection may take. By default, a server waits up to 5 s for its option `fetch`. */
const LIST_MS = 6_000
const PRESENCE_EVENTS: readonly unknown[] = ['presence_state', 'presence_diff', 'presence_count']

/**
 * Opens a WebSocket to a presence, and calls `show` after each change. Connects again when the server is lost or hangs, and when the
 * page returns from the back/forward cache. The server must send heartbeats, as `guardSocket` does.
 *
 * The page gives up a connection after two heartbeat periods without a message. A long list on a slow link looks like silence
 * too, so this wait doubles each time it runs out. It is back at two periods once a connection has delivered a list and a
 * heartbeat after it. A handshake may take 15 s. Before it connects again, each page pauses for a random 0.5 to 1.5 s. After
 * failed connections, the pause grows to 10 s, and Firefox adds a delay of its own.
 *
 * If a `url` function fails or the URL is invalid, the page logs that with `console.error`, and keeps trying. If the function
 * has not answered after 15 s, or after 5 s with `reconnect()`, the page calls it again, and uses the first URL that it gets.
 * So if each new token voids the last, a repeated call can get one connection refused.
 *
 * Your own `close()` or `reconnect()` may mean that another user has signed in. So the next live view has none of the earlier
 * rooms and counts, and a URL that was requested before the call is requested again. Do not call `reconnect()` from the `url`
 * function: after five outdated URLs in a row, the page logs an error and uses the last one.
 *
 * Firefox closes the socket when the user clicks a link, also for a download. The view then stays live while the page connects
 * again, for at most 6 s. When the page enters the back/forward cache, your listeners of `pagehide` and `visibilitychange` run
 * before the socket closes, so they can still send.
 *
 * @param url - or a function that returns it for each connection
 * @typeParam Meta - the fields of the metas. They are not checked
 */
export function followPresence<Meta = JsonObject>(
  url: string | URL | (() => string | URL | Promise<string | URL>),
  show: (view: PresenceView<Meta>) => void,
): PresenceSocket {
  const { socket, lastClose, isClosedByLink, giveUp } = connect(
    url,
    () => {
      if (view.isLive && !hasList) showLoss()
    },
    () => (isOutdated = true),
  )
  /** The view is from before the program's own `close()` or `reconnect()`, so none of it may become live again. */
  let isOutdated = false
  let view: PresenceView = { isLive: false, rooms: {}, counts: {} }
  let [periodMs, silentPeriods] = [PERIOD_MS, SILENT_PERIODS]
  let timer: ReturnType<typeof setTimeout> | undefined
  /** Whether the present connection has sent a list or a count. */
  let hasList = false
  /** Whether it has sent a new topic. Then the page has probably moved to another room. */
  let hasNewTopic = false
  /** The topics that only an earlier connection has sent. */
  const old = { rooms: new Set<string>(), counts: new Set<string>() }
  let listTimer: ReturnType<typeof setTimeout> | undefined

  const change = (next: PresenceView): void => {
    view = next
    show(view as PresenceView<Meta>)
  }
  const showLoss = (): void => {
    clearTimeout(listTimer)
    change({ ...view, isLive: false, lastClose: lastClose() })
  }
  const withoutTopics = (rooms: ReadonlySet<string>, counts: ReadonlySet<string>): PresenceView => ({
    ...view,
    rooms: without(view.rooms, rooms),
    counts: without(view.counts, counts),
  })
  /** The lists of a new connection come one by one, and none says that it is the last. So old topics go when no more come. */
  const set = (field: keyof typeof old, topic: string, value: PresenceState | PresenceCount): void => {
    if (isOutdated && !hasList) {
      view = withoutTopics(old.rooms, old.counts)
      old.rooms.clear()
      old.counts.clear()
      isOutdated = false
    }
    if (old[field].delete(topic) || !hasList) {
      clearTimeout(listTimer)
      if (old.rooms.size + old.counts.size > 0)
        listTimer = setTimeout(() => change(withoutTopics(old.rooms, old.counts)), LIST_MS)
    }
    hasList = true
    hasNewTopic ||= !Object.hasOwn(view[field], topic)
    change({
      isLive: true,
      rooms: view.rooms,
      counts: view.counts,
      [field]: { ...view[field], [topic]: value },
    })
  }
  const onSilence = (): void => {
    // The server may be well, and only need long to send a large list over a slow link. So the next connection gets
    // twice the time.
    silentPeriods *= 2
    giveUp()
  }
  const watch = (): void => {
    clearTimeout(timer)
    timer = setTimeout(onSilence, silentPeriods * periodMs)
  }

  socket.addEventListener('open', watch)
  socket.addEventListener('close', () => {
    clearTimeout(timer)
    clearTimeout(listTimer)
    const isServerWell = hasList && isClosedByLink() && socket.shouldReconnect
    // This connection has sent a new topic, so the page has probably moved, and the topics that it never sent are
    // dropped. Otherwise a page that keeps moving and reconnecting would collect all its rooms.
    if (hasNewTopic) view = withoutTopics(old.rooms, old.counts)
    hasList = hasNewTopic = false
    old.rooms = new Set(Object.keys(view.rooms))
    old.counts = new Set(Object.keys(view.counts))
    if (isServerWell) listTimer = setTimeout(showLoss, LIST_MS)
    else showLoss()
  })
  socket.addEventListener('message', ({ data }) => {
    const message = parse(data)
    if (message?.event === 'heartbeat' && message.payload?.periodMs !== undefined) {
      periodMs = message.payload.periodMs
      if (hasList) silentPeriods = SILENT_PERIODS
    }
    // The timer is renewed before the message is shown, because `show` may throw or close the socket.
    watch()
    if (message === undefined) return
    const { topic, event, payload } = message
    // Not merged with the old state: the new server may send other fields for the same metas.
    if (event === 'presence_state') set('rooms', topic, roomOf(payload))
    if (event === 'presence_diff' && !old.rooms.has(topic) && Object.hasOwn(view.rooms, topic))
      set('rooms', topic, withDiff(view.rooms[topic] as PresenceState, payload))
    if (event === 'presence_count') set('counts', topic, payload)
  })

  const forget = (topic: string): void => change(withoutTopics(new Set([topic]), new Set([topic])))
  return Object.assign(socket, { forget })
}

/** The version of phoenix decides whether a room has a prototype. */
const roomOf = (state: PresenceState): PresenceState =>
  withDiff(Presence.syncState({}, {}) as PresenceState, { joins: state, leaves: {} })

/** Returns a new room, which shares all users that the diff does not name. */
function withDiff(room: PresenceState, diff: PresenceDiff): PresenceState {
  // It has no prototype while it changes, so that `__proto__` and `constructor` are keys like any other.
  const next = Object.create(null) as Record<string, object | undefined>
  // Twice as fast as a spread or `Object.assign`.
  for (const key of Object.keys(room)) next[key] = room[key]
  // `syncDiff` replaces a user who joins, but changes one who leaves in place.
  for (const key of Object.keys(diff.leaves)) if (key in next) next[key] = { ...next[key] }
  return Object.setPrototypeOf(
    Presence.syncDiff(next, diff),
    Object.getPrototypeOf(room) as object | null,
  ) as PresenceState
}

/**
 * Returns a function that sends the page's own state as JSON. Each new connection gets the last state when it opens, and again
 * with its first list.
 *
 * The socket's `close()` forgets the state, because the next connection may be that of another user. `reconnect()` alone keeps
 * it. A call with `undefined` forgets it too, and sends nothing.
 */
export function shareState(socket: ReconnectingWebSocket): (state: unknown) => void {
  let text: string | undefined
  const send = (): void => {
    if (text !== undefined && socket.readyState === socket.OPEN) socket.send(text)
  }
  // The event `close` is the same for the program's own close and for a lost connection. Only the first may forget the
  // state, so the method is wrapped.
  const close = socket.close.bind(socket)
  socket.close = (code, reason): void => {
    text = undefined
    close(code, reason)
    // `close` calls the listeners, and one may have shared a state again. That is forgotten too, unless a listener has
    // reconnected: then it is meant for the new connection.
    if (!socket.shouldReconnect) text = undefined
  }
  let hasList = false
  socket.addEventListener('open', () => {
    hasList = false
    send()
  })
  // A server may still be checking the session when the socket opens, and then misses the state. So the state is sent
  // again with the first list.
  socket.addEventListener('message', ({ data }) => {
    if (hasList) return
    hasList = PRESENCE_EVENTS.includes(parse(data)?.event)
    if (hasList) send()
  })
  return (state) => {
    text = JSON.stringify(state)
    send()
  }
}

/** The program may send messages of its own on the same socket, in any format. */
function parse(data: unknown): Message | undefined {
  try {
    return (JSON.parse(data as string) as Message | null) ?? undefined
  } catch {
    return undefined
  }
}

const without = <Value>(
  values: Readonly<Record<string, Value>>,
  topics: ReadonlySet<string>,
): Record<string, Value> => Object.fromEntries(Object.entries(values).filter(([name]) => !topics.has(name)))
