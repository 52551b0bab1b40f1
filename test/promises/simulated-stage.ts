import { createRegistry, type Registry } from '../../src/index.ts'
import { MemoryNetwork, memoryTransport, SeededRandom, VirtualClock } from '../../src/testing/index.ts'
import { addressOf, route, seedsOf } from './layout.ts'
import type { Stage } from './play.ts'
import { Program } from './program.ts'
import type { Story } from './story.ts'
import { crosses, LOSS, type LinkFault } from './truth.ts'

/** Nothing listens at the address of a firewall. */
const WALL = 'wall'
const hostAt = (address: string) => parseInt(address.slice('/memory/'.length))

export function simulatedStage(story: Story, onStart?: (registry: Registry) => void): Stage {
  const clock = new VirtualClock()
  const random = new SeededRandom(story.seed).fork('stage')
  const kills: (() => void)[] = []
  let faults: readonly LinkFault[] = []
  const network = new MemoryNetwork({
    clock,
    realistic: true,
    redialMaxMs: story.maxBackoffMs,
    policy: ({ from, to }) => {
      if (story.wall === 'drops' && to.endsWith(WALL)) return []
      let delayMs = random.between(1, 5)
      for (const fault of faults) {
        if (!crosses(fault, hostAt(from), hostAt(to))) continue
        const { kind, side } = fault
        if (kind === 'split' || (kind === 'cutOneWay' && side.includes(hostAt(from)))) return []
        if (kind === 'loss' && random.chance(LOSS)) return []
        delayMs += fault.delayMs ?? 0
      }
      return [delayMs]
    },
  })
  return {
    slackMs: 20,
    now: () => clock.now(),
    run: (ms) => clock.advance(ms),
    setLinks: (active) => void (faults = active),
    end: () => kills.forEach((kill) => kill()),
    async start({ name, host, options }, id, report) {
      const own = { clock: clock.node(), random: random.fork(name) }
      const join = seedsOf(story, host).map((seed) => `/memory/${seed}`)
      const transport = memoryTransport(network, { ...own, id, address: `/memory/${host}`, join })
      const learn = transport.learn.bind(transport)
      const leadsTo = (address: string) =>
        `/memory/${route(story, host, addressOf(story, hostAt(address))) ?? `${hostAt(address)}${WALL}`}`
      transport.learn = (peer, addresses) => learn(peer, addresses.map(leadsTo))
      transport.addresses = () => [`/memory/${addressOf(story, host)}`]
      const registry = await createRegistry({ ...options, ...own, name, transport })
      const program = new Program(registry, (each) => report(each, clock.now()))
      const kill = () => {
        transport.crash()
        own.clock.kill()
        void registry.close()
      }
      kills.push(kill)
      onStart?.(registry)
      return {
        kill,
        offer: (service) => program.offer(service),
        look: () => program.look(),
        pause: (ms) => own.clock.stall(ms),
        close: async () => {
          const closing = { isDone: false }
          void registry.close().then(() => (closing.isDone = true))
          do await clock.advance(1)
          while (!closing.isDone)
        },
      }
    },
  }
}
