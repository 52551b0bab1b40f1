import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { bundled } from '../../../test/support/bundled.ts'
import { buildEntry } from '../nodes.ts'
import { slowedClock } from '../slowed-clock.ts'

/** How to run a member, and how to read its output. SIGINT makes it leave. */
export interface System {
  readonly title: string
  /** How many times slower its clocks go. */
  readonly slower: number
  readonly env: Readonly<Record<string, string>>
  readonly command: (name: string, address: string, seeds: readonly string[]) => readonly string[]
  /** `up` and `down` capture the name of a member. */
  readonly lines: Readonly<Record<'up' | 'down' | 'ready', RegExp>>
  /** Whether it answers a line of input with the number of gossip messages that it has received. */
  readonly countsMessages: boolean
}

export async function rollcall(slower: number): Promise<System> {
  const [script, entry] = [fileURLToPath(await bundled(new URL('node.ts', import.meta.url))), buildEntry()]
  return {
    title: 'rollcall',
    slower,
    env: slowedClock(slower),
    command: (name, address, seeds) => [process.execPath, script, entry, name, address, ...seeds],
    lines: { up: /^service_up (\S+)/, down: /^service_down (\S+)/, ready: /^ready/ },
    countsMessages: true,
  }
}

/** Needs the Debian package serf. libfaketime cannot slow the clocks of a Go program. Debian's Serf 0.9.4 reports its version as 0.8.2. */
export function serf(): System {
  const version = /[\d.]+/.exec(execFileSync('serf', ['version'], { encoding: 'utf8' }))?.[0] ?? ''
  const agent = ['serf', 'agent', '-rpc-addr=127.0.0.1:0', '-retry-interval=1s']
  const key = randomBytes(32).toString('base64')
  return {
    title: `Serf ${version}`,
    slower: 1,
    env: {},
    command: (name, address, seeds) => [
      ...agent,
      `-encrypt=${key}`,
      `-node=${name}`,
      `-bind=${address}`,
      ...seeds.filter((seed) => seed !== address).map((seed) => `-retry-join=${seed}`),
    ],
    lines: {
      up: /EventMemberJoin: (\S+)/,
      down: /EventMember(?:Failed|Leave): (\S+)/,
      ready: /Join completed/,
    },
    countsMessages: false,
  }
}
