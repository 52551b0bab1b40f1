import { setImmediate, setTimeout } from 'node:timers/promises'
import { do_not_optimize, measure } from 'mitata'
import { createTracker, Monitor, type Entry, type Json, type Tracker } from '../../src/index.ts'
import { serve } from '../../test/processes/child-protocol.ts'
import { TOPICS, type PresenceCommands } from './commands.ts'

/** Room for a million entries, which come as fast as one process can track them. */
const LIMITS = { maxEntriesPerNode: 2e6, maxWritesPerSecond: 1e6, maxReplicaBytes: 4e9 }

/** A server accepts about so many connections in one turn of its event loop. */
const USERS_PER_TURN = 500

let tracker: Tracker
let present = 0
const monitors: Monitor[] = []
let nextUser = 0

const topicOf = (user: number): string => `room:${user % TOPICS}`

const usersAmong = (entries: readonly Entry<Json>[]): number =>
  entries.reduce((sum, { topic }) => sum + Number(topic.startsWith('room:')), 0)

function addUser(): Monitor {
  const user = nextUser++
  const monitor = new Monitor()
  tracker.track(monitor, topicOf(user), `user${user}`, { online_at: 1_700_000_000 + user, status: 'here' })
  return monitor
}

const commands = {
  async open(secret: string, join: readonly string[]): Promise<readonly string[]> {
    tracker = await createTracker({ ...LIMITS, secret, join })
    present = usersAmong(tracker.topics().flatMap((topic) => tracker.list(topic)))
    tracker.on('diff', ({ joins, leaves }) => (present += usersAmong(joins) - usersAmong(leaves)))
    return tracker.addresses
  },

  async fill(users) {
    for (let done = 1; done <= users; done++) {
      monitors.push(addUser())
      if (done % USERS_PER_TURN === 0) await setImmediate()
    }
    return 0
  },

  async churn(perSecond, seconds) {
    const start = performance.now()
    for (let done = 0; done < perSecond * seconds; done++) {
      while (done > ((performance.now() - start) * perSecond) / 1_000) await setTimeout(10)
      const place = Math.floor(Math.random() * monitors.length)
      const leaving = monitors[place]
      monitors[place] = addUser()
      leaving?.close()
    }
    return 0
  },

  async until(users, newest) {
    const isThere = (): boolean =>
      present === users && tracker.getByKey(topicOf(newest), `user${newest}`).length === 1
    while (!isThere()) await setTimeout(10)
    return 0
  },

  cpuMs() {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1_000
  },

  async bytes() {
    // Finalizers release their objects only after a turn of the event loop.
    for (let turn = 0; turn < 3; turn++) {
      await setImmediate()
      gc?.()
    }
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return heapUsed + arrayBuffers
  },

  async listNs(entries) {
    const topics = Array.from({ length: TOPICS }, (_, user) => topicOf(user))
    if (topics.some((topic) => tracker.list(topic).length !== entries)) throw new Error('a list is wrong')
    let turn = 0
    const { p50 } = await measure(() => do_not_optimize(tracker.list(topics[turn++ % TOPICS] ?? '')))
    return p50
  },
} satisfies PresenceCommands & Record<string, unknown>

export type RollcallCommands = typeof commands

serve(commands)
