// A node that runs on the released package and on today's. It takes its options as an argument, and commands by IPC.
import { createRegistry } from 'rollcall'

const registry = await createRegistry(JSON.parse(process.argv[2]))
const handles = new Map()
const events = []
registry.on('service_changed', ({ instance }) => events.push(`${instance.name} ${instance.state}`))
registry.on('service_down', ({ instance, reason }) => events.push(`${instance.name} ${reason}`))
registry.tracker.on('rejected', ({ code }) => events.push(code))
registry.tracker.on('problem', ({ error }) => error.code.endsWith('_FILE') && events.push(error.code))

const commands = {
  self: () => ({ id: registry.tracker.id, addresses: registry.addresses }),
  register: (name) => void handles.set(name, registry.register({ name, version: '1.0.0' })),
  drain: (name) => handles.get(name).drain({ graceMs: 1_000 }),
  found: () =>
    [...new Set(registry.services().map(({ name }) => name))].filter((name) => registry.lookup(name).ok),
  peers: () => registry.nodes().flatMap(({ id, self, status }) => (self || status !== 'up' ? [] : id)),
  events: () => events,
  reload: (changes) => registry.reload(changes),
  administer: (administrators) => registry.reload({ administrators }),
  pull: (service) =>
    registry.levers.pull({
      kind: 'out-of-service',
      service,
      scope: 'cluster',
      forMs: 600_000,
      reason: 'test',
    }).id,
  release: (id) => void registry.levers.release(id),
  examine: async () => (await registry.examine()).unanswered,
  joinPubSub: async (name) => void (await import('rollcall/pubsub')).createPubSub(registry, { name }),
  members: async () => (await registry.pubsubs())[0].members.map(({ nodeName }) => nodeName),
  close: () => registry.close(),
}

process.on('message', ({ command, argument }) => {
  void Promise.resolve(commands[command](argument)).then((result) => process.send({ result }))
})
process.on('disconnect', () => process.exit())
process.send({})
