// A member of a pubsub that runs on the released package and on today's, and in each runtime. It publishes numbers without a pause,
// and checks those of the others. When its input ends, it prints what it has seen.
import { once } from 'node:events'
import { createRegistry } from 'rollcall'
import { createPubSub } from 'rollcall/pubsub'

const registry = await createRegistry(JSON.parse(process.argv[2]))
const pubsub = createPubSub(registry, JSON.parse(process.argv[3] ?? '{}'))
const print = (line) => process.stdout.write(`${JSON.stringify(line)}\n`)
const faults = []
/** By the name of a sender: its first and last number. */
const seen = {}
let [sent, hasNews] = [0, false]
pubsub.on('gap', ({ node }) => faults.push(`gap ${node}`))
registry.tracker.on('node_down', ({ reason }) => reason === 'left' || faults.push(`down ${reason}`))
pubsub.subscribe('numbers', ({ payload: [name, number] }) => {
  if (seen[name] !== undefined && number - seen[name].last !== 1)
    faults.push(`${name}: ${number} after ${seen[name].last}`)
  hasNews ||= number - (seen[name] ??= { first: number }).first === 1_000
  seen[name].last = number
  if (hasNews) print({ heard: name })
  hasNews = false
})
await pubsub.whenReady()
print({ addresses: registry.addresses })

const timer = setInterval(() => {
  for (let count = 0; count < 10; count++) {
    pubsub.publish('numbers', [registry.tracker.name, sent++])
    pubsub.publish('nobody listens', 'x'.repeat(100))
  }
}, 5)
await once(process.stdin.resume(), 'end')
clearInterval(timer)
const [{ members }] = await registry.pubsubs('default')
const { sockets, streams } = members.find(({ node }) => node === registry.tracker.id) ?? {}
await registry.close()
print({ sent, seen, faults, sockets, streams })
