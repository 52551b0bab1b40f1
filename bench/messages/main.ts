import { installed } from '../fleet/systems.ts'
import { compare } from './compare.ts'
import { nats, redis, rollcall } from './systems.ts'
import { publish } from '../record/publish.ts'

/**
 * Measures messages between servers on loopback. A message that is lost, repeated, changed in length or out of order fails the
 * benchmark. `npm run bench -- messages 'pubsub 4'` runs one part, and `npm run bench -- messages socket.io` two.
 */
const SYSTEMS = {
  pubsub: [redis('redis'), nats, ...rollcall('pubsub')],
  'socket.io': [redis('redisAdapter'), ...rollcall('adapter')],
}
const PARTS = Object.entries(SYSTEMS).flatMap(([kind, systems]) =>
  ([4, 12] as const).map((servers) => ({ name: `${kind} ${servers}`, kind, systems, servers })),
)

const words = process.argv.slice(2)
const known = [...Object.keys(SYSTEMS), ...PARTS.map(({ name }) => name)]
const unknown = words.filter((word) => !known.includes(word))
if (unknown.length > 0) {
  console.error(`unknown part: ${unknown.join(', ')}. Choose from: ${known.join(', ')}.`)
  process.exit(2)
}
for (const { name, kind, systems, servers } of PARTS) {
  if (words.length === 0 || words.includes(name) || words.includes(kind))
    publish(`messages ${name}`, await compare(installed(systems), servers))
}
