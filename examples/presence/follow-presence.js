// follow-presence.js calls `show` with new objects after each change, and connects again when the server is lost.
import ReconnectingWebSocket from 'partysocket/ws'
import { Presence } from 'phoenix'

export function followPresence(url, show) {
  const socket = new ReconnectingWebSocket(url, [], { minReconnectionDelay: 500 + 1000 * Math.random() })
  let view = { isLive: false, rooms: {}, counts: {} }
  let [periodMs, patience, timer] = [15_000, 2, undefined]
  const change = (fields) => show((view = { ...view, ...fields }))
  const giveUp = () => {
    patience *= 2 // a long list on a slow link looks like silence too
    socket.reconnect()
  }
  const watch = () => {
    clearTimeout(timer)
    timer = setTimeout(giveUp, patience * periodMs)
  }
  socket.addEventListener('open', watch)
  socket.addEventListener('close', () => {
    clearTimeout(timer)
    change({ isLive: false })
  })
  socket.addEventListener('message', ({ data }) => {
    const { topic, event, payload } = JSON.parse(data)
    const setRoom = (room) => change({ isLive: true, rooms: { ...view.rooms, [topic]: room } })
    if (event === 'heartbeat') periodMs = payload.periodMs
    if (event === 'heartbeat' && view.isLive) patience = 2
    if (event === 'presence_state') setRoom(Presence.syncState({}, payload))
    if (event === 'presence_diff') setRoom(Presence.syncDiff(structuredClone(view.rooms[topic]), payload))
    if (event === 'presence_count') change({ isLive: true, counts: { ...view.counts, [topic]: payload } })
    watch()
  })
  return socket
}

/** Returns a function that sends the page's own state. The last state is sent again after each reconnect. */
export function shareState(socket) {
  let text
  const send = () => text !== undefined && socket.readyState === socket.OPEN && socket.send(text)
  socket.addEventListener('open', send)
  return (state) => {
    text = JSON.stringify(state)
    send()
  }
}
