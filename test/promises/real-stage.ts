import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { bundled } from '../support/bundled.ts'
import { Lab, raisePriority } from '../hosts/lab.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import { addressOf, route, seedsOf } from './layout.ts'
import type { Report } from './program.ts'
import type { Scale, Story } from './story.ts'
import { LOSS } from './truth.ts'
import type { Stage } from './world.ts'

/** Two cores cannot keep the periods of `local` for a dozen processes, and those of `wan` take too long. */
export const REAL: Scale = {
  sizes: [
    [3, 8],
    [9, 12],
  ],
  profiles: [['lan'], ['lan'], ['lan', 'lan', 'lan', 'default']],
}

const ipOf = (host: number) => `10.77.0.${host + 1}`
/** No host has a private address. A rule on each dialling host decides where it leads. */
const advertisedBy = (story: Story, host: number) =>
  ipOf(addressOf(story, host) + (story.reach === 'equal addresses' && host >= story.hubs ? 100 : 0))

/** The rules of nftables that give a host its place in the layout. */
function rulesOf(story: Story, from: number): string {
  const [routes, walls]: [string[], string[]] = [[], []]
  for (let to = 0; to < story.size; to++) {
    const [address, target] = [advertisedBy(story, to), route(story, from, addressOf(story, to))]
    const dials = `ip daddr ${address} tcp dport 7400`
    if (target === undefined)
      walls.push(`${dials} ${story.wall === 'drops' ? 'drop' : 'reject with tcp reset'};`)
    else if (address !== ipOf(target)) routes.push(`${dials} dnat to ${ipOf(target)};`)
  }
  return `table ip layout {
    chain walls { type filter hook output priority -200; ${walls.join(' ')} }
    chain routes { type nat hook output priority -100; ${routes.join(' ')} }
  }`
}

/** Each host is a network namespace, so it needs root. */
export async function realStage(story: Story): Promise<Stage> {
  const script = fileURLToPath(await bundled(new URL('real-process.ts', import.meta.url)))
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-promises-'))
  const lab = await Lab.open(story.size)
  const hosts = story.options.map((_, host) => host)
  const on = (host: number, ...words: string[]) => [...lab.on(host + 1).slice(1), ...words]
  for (const host of hosts) execFileSync('ip', on(host, 'nft', rulesOf(story, host)))
  const kills: (() => Promise<void>)[] = []
  const startedAt = monotonicNow()
  return {
    slackMs: 500,
    now: () => monotonicNow() - startedAt,
    run: (ms) => sleep(ms),
    async setLinks(faults) {
      await Promise.all([lab.heal(), lab.clearFaults()])
      for (const { kind, side, delayMs } of faults) {
        const inside = side.map((host) => host + 1)
        const outside = hosts.map((host) => host + 1).filter((host) => !inside.includes(host))
        for (const [from, to] of [
          [inside, outside],
          [outside, inside],
        ] as const) {
          if (kind === 'split' || (kind === 'cutOneWay' && from === inside)) await lab.cut(from, to)
          else if (kind !== 'cutOneWay')
            await lab.addFaults(delayMs === undefined ? { loss: LOSS } : { delayMs }, from, to)
        }
      }
    },
    async end() {
      await Promise.all(kills.map((kill) => kill()))
      await lab.close()
      await rm(folder, { recursive: true })
    },
    async start({ name, host, options }, identity, report) {
      const network = {
        cluster: 'promises',
        allowAnyone: true,
        logger: false,
        listen: `${ipOf(host)}:7400`,
        advertise: `${advertisedBy(story, host)}:7400`,
        join: seedsOf(story, host).map((seed) => `${ipOf(seed)}:7400`),
        identityFile: join(folder, identity),
        maxBackoffMs: story.maxBackoffMs,
      }
      const words = on(host, process.execPath, script, JSON.stringify({ ...options, ...network, name }))
      const child = spawn('ip', words, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
      raisePriority(child.pid)
      const ended = once(child, 'exit').then(() => undefined)
      const kill = () => {
        child.kill('SIGKILL')
        return ended
      }
      kills.push(kill)
      child.on('message', ([each, at]: [Report, number]) => report(each, at - startedAt))
      if ((await Promise.race([once(child, 'message'), ended])) === undefined)
        throw new Error(`${name} did not start`)
      return {
        kill,
        offer: (service) => void child.send(['offer', service]),
        look: () => void child.send(['look']),
        pause(ms) {
          child.kill('SIGSTOP')
          setTimeout(() => child.kill('SIGCONT'), ms).unref()
        },
        close() {
          child.send(['close'])
          return ended
        },
      }
    },
  }
}
