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
  let [oldest, present] = [0, 0]
  let delays: number[] = []
  const add = (): void => {
    const user = leaves.length
    leaves.push(join(`room:${user % ROOMS}`, `${prefix}${user}`, { at: monotonicNow(), status: 'here' }))
  }
  const commands: ServerCommands = {
    fill(users) {
      for (let done = 0; done < users; done++) add()
      return 0
    },
    async churn(perSecond, seconds) {
      const stepMs = 1_000 / perSecond
      // Real servers do not write in step.
      const start = monotonicNow() + Math.random() * stepMs
      for (let done = 0; done < perSecond * seconds; done++) {
        const waitMs = start + done * stepMs - monotonicNow()
        if (waitMs > 0) await setTimeout(waitMs)
        add()
        leaves[oldest++]?.()
      }
      return 0
    },
    async until(users, count) {
      const isDone = (): boolean => present === users && delays.length >= count
      while (!isDone()) await setTimeout(50)
      return 0
    },
    delayMs: (percent) =>
      delays.toSorted((a, b) => a - b)[Math.floor((delays.length * percent) / 100)] ?? NaN,
    forgetDelays() {
      delays = []
      return 0
    },
  }
  return {
    commands,
    joined(key, { at }) {
      present++
      if (!key.startsWith(prefix)) delays.push(monotonicNow() - at)
    },
    left() {
      present--
    },
  }
}
