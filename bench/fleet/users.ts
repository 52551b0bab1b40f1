import { setTimeout } from 'node:timers/promises'
import { monotonicNow } from '../../test/processes/child-protocol.ts'
import { ROOMS, type ServerCommands } from './commands.ts'

export type Meta = { readonly at: number; readonly status: string }

/** Lets a user join. Returns the function with which the user leaves. */
type Join = (room: string, key: string, meta: Meta) => () => void

/** The load of one server in Node, for any system. The system calls `joined` and `left` for the users of all servers. */
export function usersOf(join: Join): {
  commands: ServerCommands
  joined: (key: string, meta: Meta) => void
  left: () => void
} {
  const prefix = `${process.pid}-`
  const leaves: (() => void)[] = []
  let [nextUser, present, finished] = [0, 0, 0]
  let delays: number[] = []
  const add = (status: string): (() => void) => {
    const user = nextUser++
    return join(`room:${user % ROOMS}`, `${prefix}${user}`, { at: monotonicNow(), status })
  }
  const commands: ServerCommands = {
    fill(users) {
      for (let done = 0; done < users; done++) leaves.push(add('here'))
      return 0
    },
    async churn(perSecond, seconds) {
      const stepMs = 1_000 / perSecond
      // Real servers do not write in step.
      const start = monotonicNow() + Math.random() * stepMs
      for (let done = 0; done < perSecond * seconds; done++) {
        const waitMs = start + done * stepMs - monotonicNow()
        if (waitMs > 0) await setTimeout(waitMs)
        const place = Math.floor(Math.random() * leaves.length)
        const leave = leaves[place]
        leaves[place] = add(done === perSecond * seconds - 1 ? 'last' : 'here')
        leave?.()
      }
      return 0
    },
    async until(users, writers) {
      const isDone = (): boolean => present === users && finished >= writers
      while (!isDone()) await setTimeout(50)
      return 0
    },
    delayMs: (percent) =>
      delays.toSorted((a, b) => a - b)[Math.floor((delays.length * percent) / 100)] ?? NaN,
    forgetDelays() {
      delays = []
      finished = 0
      return 0
    },
  }
  return {
    commands,
    joined(key, { at, status }) {
      present++
      if (key.startsWith(prefix)) return
      delays.push(monotonicNow() - at)
      if (status === 'last') finished++
    },
    left() {
      present--
    },
  }
}
