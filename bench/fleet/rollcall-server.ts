import type * as Rollcall from '../../src/index.ts'
import { serve } from '../../test/processes/child-protocol.ts'
import { usersOf, type Meta } from './users.ts'

let rollcall: typeof Rollcall
let tracker: Rollcall.Tracker

const users = usersOf((room, key, meta) => {
  const monitor = new rollcall.Monitor()
  tracker.track(monitor, room, key, meta)
  return () => monitor.close()
})

const commands = {
  ...users.commands,

  /** @param entry - URL of the main file of a built package */
  async open(entry: string, options: Rollcall.CreateTrackerOptions): Promise<readonly string[]> {
    rollcall = (await import(entry)) as typeof Rollcall
    tracker = await rollcall.createTracker(options)
    tracker.on('diff', ({ joins, leaves }) => {
      for (const { topic, key, meta } of joins) if (topic.startsWith('room:')) users.joined(key, meta as Meta)
      for (const { topic } of leaves) if (topic.startsWith('room:')) users.left()
    })
    return tracker.addresses
  },
}

export type RollcallCommands = typeof commands

serve(commands)
