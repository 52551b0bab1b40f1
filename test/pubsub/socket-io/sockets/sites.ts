import { io as connect } from 'socket.io-client'
import { expect, onTestFinished } from 'vitest'
import { createTracker } from '../../../../src/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { startSite } from './site.ts'

/** Longer than any test may take, so a request that ends has not waited for it. */
export const NEVER_MS = 600_000
export const APP = { name: 'app' }

type Site = Awaited<ReturnType<typeof startSite>>
export type Ack = (value?: unknown) => void

export async function startNode(seed?: Site, warn: (line: string) => void = () => {}) {
  const logger = { debug() {}, info() {}, warn, error: warn }
  const tracker = await createTracker({ cluster: CLUSTER, join: seed?.tracker.addresses ?? [], logger })
  onTestFinished(() => tracker.close())
  return tracker
}

export async function addSite(seed?: Site, options?: Parameters<typeof startSite>[1]) {
  const warnings: string[] = []
  const site = await startSite(await startNode(seed, (line) => warnings.push(line)), options)
  onTestFinished(() => site.io.close())
  return { ...site, warnings }
}

/** `log` has the events that the client has got, with their arguments. */
export async function visit(url: string, namespace = '', parser?: unknown) {
  const client = connect(`${url}${namespace}`, {
    transports: ['websocket'],
    forceNew: true,
    reconnection: false,
    parser,
  })
  onTestFinished(() => void client.close())
  const log: unknown[][] = []
  client.onAny((...event: unknown[]) => log.push(event))
  await new Promise<void>((resolve) => client.once('connect', resolve))
  return { client, log }
}

export async function seat<Given extends Site>(site: Given, namespace = '') {
  const { client, log } = await visit(site.url, namespace, site.parser)
  return { ...site, client, log, socket: site.io.of(namespace).sockets.get(client.id!)! }
}

/** Three servers with one client each. */
export async function startThree(options?: Parameters<typeof startSite>[1]) {
  const first = await addSite(undefined, options)
  const others = [await addSite(first, options), await addSite(first, options)] as const
  const all = [await seat(first), await seat(others[0]), await seat(others[1])] as const
  /** The events of each client, once all that the first server has sent has arrived. */
  async function logs() {
    first.io.emit('end')
    await expect.poll(() => all.every(({ log }) => log.at(-1)?.[0] === 'end')).toBe(true)
    return all.map(({ log }) => log.splice(0).slice(0, -1))
  }
  return { all, io: first.io, logs }
}

export const idsOf = (sockets: readonly { id: string }[]) => sockets.map(({ id }) => id).sort()
