import { createServer } from 'node:net'

/**
 * The system uses higher ports for outgoing connections and for servers that do not choose a port. So no other process
 * takes one of these.
 */
const [FIRST, COUNT] = [20_000, 10_000]

let next = Math.floor(Math.random() * COUNT)

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })

/** Finds a port of the loopback interface that stays free until the caller uses it. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = FIRST + (next++ % COUNT)
    if (await isFree(port)) return port
  }
}

/** Finds `count` free ports in a row, and returns the first one and the range, such as `20100-20107`. */
export async function freePorts(count: number): Promise<{ readonly first: number; readonly range: string }> {
  let [first, last] = [0, 0]
  while (first === 0 || last - first + 1 < count) {
    const port = await freePort()
    if (port !== last + 1) first = port
    last = port
  }
  return { first, range: `${first}-${last}` }
}
