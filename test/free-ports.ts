import { freePort } from './free-port.ts'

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
