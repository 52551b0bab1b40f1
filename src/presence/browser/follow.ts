import ReconnectingWebSocket from 'partysocket/ws'
import { Presence } from 'phoenix'
import type { JsonObject } from '../../core/json.ts'
import type { PresenceCount, PresenceDiff, PresenceState } from '../types.ts'

/** What a page knows. Each change makes a new object. */
export interface PresenceView<Meta = JsonObject> {
  /** While it is false, the other fields are the last known state. */
  readonly isLive: boolean
  /** The result of `list` for each topic of `subscribe`. */
  readonly rooms: Readonly<Record<string, PresenceState<Meta>>>
  /** The result of `count` for each topic of `subscribeCount`. */
  readonly counts: Readonly<Record<string, PresenceCount>>
}

/** A WebSocket of the package `partysocket`. `close()` stops following. */
export interface PresenceSocket extends ReconnectingWebSocket {
  /** Removes a topic from the view, until the server sends its whole state or its count again. */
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
const PATIENCE = 2

/**
 * Opens a WebSocket to a presence, and calls `show` after each change. Connects again when the server is lost or hangs. The server
 * must send heartbeats, as `guardSocket(socket, { heartbeat: true })` does.
 *
 * @param url - or a function that returns it for each connection
 * @typeParam Meta - the fields of the metas. They are not checked
 */
export function followPresence<Meta = JsonObject>(
  url: string | (() => string) | (() => Promise<string>),
  show: (view: PresenceView<Meta>) => void,
): PresenceSocket {
  // In the CommonJS build, the default import is the whole module.
  const { default: Socket = ReconnectingWebSocket } = ReconnectingWebSocket as {
    default?: typeof ReconnectingWebSocket
  }
  // The random part spreads the pages of a lost server over time.
  const socket = new Socket(url, [], { minReconnectionDelay: 500 + 1_000 * Math.random() })
  let view: PresenceView = { isLive: false, rooms: {}, counts: {} }
  let [periodMs, patience] = [PERIOD_MS, PATIENCE]
  let timer: ReturnType<typeof setTimeout> | undefined

  const change = (fields: Partial<PresenceView>): void => {
    view = { ...view, ...fields }
    show(view as PresenceView<Meta>)
  }
  const setRoom = (topic: string, room: unknown): void =>
    change({ isLive: true, rooms: { ...view.rooms, [topic]: room as PresenceState } })
  const giveUp = (): void => {
    // A long list on a slow link looks like silence too.
    patience *= 2
    socket.reconnect()
  }
  const watch = (): void => {
    clearTimeout(timer)
    timer = setTimeout(giveUp, patience * periodMs)
  }

  socket.addEventListener('open', watch)
  socket.addEventListener('close', () => {
    clearTimeout(timer)
    change({ isLive: false })
  })
  socket.addEventListener('message', ({ data }) => {
    const message = parse(data)
    if (message?.event === 'heartbeat' && message.payload?.periodMs !== undefined) {
      periodMs = message.payload.periodMs
      if (view.isLive) patience = PATIENCE
    }
    // Before `show`, which may throw or close the socket.
    watch()
    if (message === undefined) return
    const { topic, event, payload } = message
    // Not merged with the old state: the new server may send other fields for the same metas.
    if (event === 'presence_state') setRoom(topic, Presence.syncState({}, payload))
    if (event === 'presence_diff' && Object.hasOwn(view.rooms, topic))
      setRoom(topic, Presence.syncDiff(structuredClone(view.rooms[topic]) as object, payload))
    if (event === 'presence_count') change({ isLive: true, counts: { ...view.counts, [topic]: payload } })
  })

  const forget = (topic: string): void =>
    change({ rooms: without(view.rooms, topic), counts: without(view.counts, topic) })
  return Object.assign(socket, { forget })
}

/** Returns a function that sends the page's own state as JSON. The last state is sent again after each reconnect. */
export function shareState(socket: ReconnectingWebSocket): (state: unknown) => void {
  let text: string | undefined
  const send = (): void => {
    if (text !== undefined && socket.readyState === socket.OPEN) socket.send(text)
  }
  socket.addEventListener('open', send)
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

const without = <Value>(values: Readonly<Record<string, Value>>, topic: string): Record<string, Value> =>
  Object.fromEntries(Object.entries(values).filter(([name]) => name !== topic))
