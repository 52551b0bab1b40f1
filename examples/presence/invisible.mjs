// Hides whole users. An invisible user has no meta in the topic, but their subscriptions go on.
// For the others, the user goes offline after `graceMs`, and "last seen" is the time of the switch.
// Keep the setting in your database, and tell all servers when it changes, for example with NOTIFY of PostgreSQL.

const invisible = new Set() // load it from your database before you accept sockets
const sockets = new Map()

/** Call it in place of `presence.set`. */
export function setStatus(presence, socket, user, meta) {
  if (socket.readyState !== socket.OPEN) return
  if (!sockets.has(socket)) socket.once('close', () => sockets.delete(socket))
  sockets.set(socket, { user, meta })
  if (invisible.has(user)) presence.untrack(socket, 'room:lobby', user)
  else presence.set(socket, 'room:lobby', user, meta)
}

/** Call it on every server when the setting changes. */
export function setInvisible(presence, user, isInvisible) {
  if (isInvisible) invisible.add(user)
  else invisible.delete(user)
  for (const [socket, tab] of sockets) if (tab.user === user) setStatus(presence, socket, user, tab.meta)
}
