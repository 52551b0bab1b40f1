import { once } from 'node:events'
import { createTracker, Monitor, type Tracker } from 'rollcall'

// Shows who is in which room of a chat that runs on three servers. Each presence is an entry: its topic is the room,
// its key is the user, and its meta holds details. The entry is removed when its monitor closes. To keep the example
// short, all three servers run in one process.

const paris = await createTracker({ name: 'paris', flush: 'eager' })
const join = paris.nodes()[0]?.addresses ?? []
const oslo = await createTracker({ name: 'oslo', flush: 'eager', join })
const rome = await createTracker({ name: 'rome', flush: 'eager', join })

// All servers see the same entries. Paris prints the changes.
paris.on('diff', ({ joins, updates, leaves, reason }) => {
  for (const { topic, key, meta } of joins) print(topic, `+ ${key}, ${JSON.stringify(meta)}`)
  for (const { entry } of updates) print(entry.topic, `~ ${entry.key}, ${JSON.stringify(entry.meta)}`)
  for (const { topic, key } of leaves)
    print(topic, reason === undefined ? `- ${key}` : `- ${key}, the server ${reason}`)
})

// In a real server, use Monitor.of(socket). Then the entries are removed when the user disconnects.
const ada = new Monitor()
oslo.track(ada, 'room:lobby', 'ada', { status: 'here' })
oslo.track(ada, 'room:kitchen', 'ada', { status: 'here' })
await until(paris, () => usersIn('room:kitchen') === 'ada' && usersIn('room:lobby') === 'ada')

// Grace has no permanent connection, so her monitor is a lease. Every request renews it.
const grace = Monitor.lease(1_000)
const requests = setInterval(() => grace.renew(), 200)
oslo.track(grace, 'room:lobby', 'grace', { status: 'here' })
const linus = new Monitor()
rome.track(linus, 'room:lobby', 'linus', { status: 'here' })
await until(paris, () => usersIn('room:lobby') === 'ada, grace, linus')
console.log(`In the lobby: ${usersIn('room:lobby')}. In the kitchen: ${usersIn('room:kitchen')}.`)

oslo.update(ada, 'room:lobby', 'ada', { status: 'away' })
clearInterval(requests)
await until(paris, () => usersIn('room:lobby') === 'ada, linus')

// Closing the monitor removes Ada from all rooms with one message.
ada.close()
await until(paris, () => usersIn('room:lobby') === 'linus')

// When a server leaves, its entries disappear. A killed server is usually detected within a few ms.
await rome.close()
await until(paris, () => usersIn('room:lobby') === '')
await Promise.all([oslo.close(), paris.close()])

/** Returns the users in a room, from the replica of Paris. This needs no network request. */
function usersIn(room: string): string {
  const names = paris.list(room).map(({ key }) => key)
  return names.sort().join(', ')
}

function print(topic: string, text: string): void {
  if (topic.startsWith('room:')) console.log(`${topic.slice(5).padEnd(8)} ${text}`)
}

/** Waits until the condition is true. Rejects after ten seconds. */
async function until(tracker: Tracker, condition: () => boolean): Promise<void> {
  const signal = AbortSignal.timeout(10_000)
  while (!condition()) await once(tracker, 'diff', { signal })
}
