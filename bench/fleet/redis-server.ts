import { Redis } from 'ioredis'
import { serve } from '../../test/processes/child-protocol.ts'
import { usersOf, type Meta } from './users.ts'

// Presence as it is usually built on Redis: a hash for each room, a message for each change, and a copy in each server.
// Nothing removes the users of a server that dies.

const CHANNEL = 'presence'

const rooms = new Map<string, Map<string, Meta>>()
let redis: Redis

const users = usersOf((room, key, meta) => {
  void redis.hset(room, key, JSON.stringify(meta))
  void redis.publish(CHANNEL, JSON.stringify({ room, key, meta }))
  return () => {
    void redis.hdel(room, key)
    void redis.publish(CHANNEL, JSON.stringify({ room, key }))
  }
})

function receive(message: string): void {
  const { room, key, meta } = JSON.parse(message) as { room: string; key: string; meta?: Meta }
  const present = rooms.get(room) ?? new Map<string, Meta>()
  if (meta !== undefined) {
    rooms.set(room, present.set(key, meta))
    users.joined(key, meta)
  } else if (present.delete(key)) users.left()
}

const commands = {
  ...users.commands,

  async open(port: number): Promise<void> {
    redis = new Redis({ host: '127.0.0.1', port, enableAutoPipelining: true })
    const subscriber = redis.duplicate().on('message', (_, message) => receive(message))
    await subscriber.subscribe(CHANNEL)
  },
}

export type RedisCommands = typeof commands

serve(commands)
