import { installed } from '../fleet/systems.ts'
import { markdownTable } from '../markdown.ts'
import { publish } from '../record/publish.ts'
import { compare, type Load } from './compare.ts'
import { nats, redis, redisWithTls, rollcall, type Layout, type System } from './systems.ts'

/**
 * Measures messages between servers on loopback. A message that is lost, repeated, changed in length or out of order fails the
 * benchmark. `npm run bench -- messages 'pubsub 4'` runs one part, and `npm run bench -- messages socket.io` three.
 */
const PUBSUB = [redis('redis'), redisWithTls, nats, rollcall('pubsub')]
const SOCKET_IO = [redis('redisAdapter'), rollcall('adapter')]

const SMALL: Load = { name: '200 bytes: messages a second', bytes: 200 }
const LARGE: Load = { name: '64 KiB: messages a second', bytes: 65_536 }
const paced = (perSecond: number, name = '… at'): Load => ({
  name: `${name} ${perSecond} a second each`,
  bytes: 200,
  perSecond,
})
/** The even loads of 4 and of 12 servers deliver about as much, which two cores can bear. */
const FOUR = [SMALL, paced(500), LARGE]
const TWELVE = [SMALL, paced(50), LARGE]
const OTHER_SIZES: Load[] = [
  { name: '3 kB: messages a second', bytes: 3_000 },
  { name: '400 kB: messages a second', bytes: 400_000 },
]
const ROOM: Run = [{ servers: 1, sockets: 1_000 }, [{ name: 'a message to all', bytes: 200, perSecond: 20 }]]

type Run = readonly [Layout, readonly Load[]]

interface Part {
  readonly title: string
  readonly runs: readonly Run[]
  /** Default: all of its kind. */
  readonly systems?: readonly System[]
}

const PARTS: Readonly<Record<string, Part>> = {
  'pubsub 4': { title: '4 servers', runs: [[{ servers: 4 }, [...FOUR, ...OTHER_SIZES]]] },
  'pubsub 12': {
    title: '12 servers',
    runs: [
      [{ servers: 12 }, TWELVE],
      [
        { servers: 12, sharesTopics: true },
        [{ ...SMALL, name: 'one subscriber for each topic: messages a second' }, paced(100)],
      ],
    ],
  },
  'pubsub 24': {
    title: '24 servers, one subscriber per topic',
    systems: [redis('redis'), rollcall('pubsub'), rollcall('pubsub', false)],
    runs: [[{ servers: 24, sharesTopics: true }, [{ ...paced(5, 'at'), showsBytes: true }]]],
  },
  'pubsub room': { title: '1 server, 1,000 sockets', runs: [ROOM] },
  'socket.io 4': { title: '4 servers', runs: [[{ servers: 4 }, FOUR]] },
  'socket.io 12': { title: '12 servers', runs: [[{ servers: 12 }, TWELVE]] },
  'socket.io room': { title: '1 server, 1,000 sockets', runs: [ROOM] },
}

const words = process.argv.slice(2)
const known = ['pubsub', 'socket.io', ...Object.keys(PARTS)]
const unknown = words.filter((word) => !known.includes(word))
if (unknown.length > 0) {
  console.error(`unknown part: ${unknown.join(', ')}. Choose from: ${known.join(', ')}.`)
  process.exit(2)
}
for (const [name, { title, runs, systems: chosen }] of Object.entries(PARTS)) {
  if (words.length > 0 && !words.some((word) => name.startsWith(word))) continue
  const systems = installed(chosen ?? (name.startsWith('pubsub') ? PUBSUB : SOCKET_IO))
  const rows: string[][] = []
  for (const [layout, loads] of runs) rows.push(...(await compare(systems, layout, loads)))
  publish(`messages ${name}`, markdownTable([title, ...systems.map((system) => system.name)], rows))
}
