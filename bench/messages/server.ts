import { setImmediate, setTimeout } from 'node:timers/promises'
import { monotonicNow, serve } from '../../test/processes/child-protocol.ts'
import type { Message } from './message.ts'
import { connectClient, type Door } from './sockets.ts'
import type { Layout } from './systems.ts'
import { BUSES, type Bus, type BusName, type Settings } from './buses.ts'

// One server. It publishes to all topics in turn, and checks each message of each server, also its own. Or the process with the
// sockets of a server, of which the last one checks the messages.

/** About what JSON needs for the fields beside the text. */
const OTHER_BYTES = 65
/** At full speed, a server publishes so many bytes in each turn of the event loop, or one message. */
const TURN_BYTES = 40_000
/**
 * At full speed, a server is at most so many bytes ahead of what it has received from the slowest one. So all systems have the
 * same back-pressure, and none drops a slow reader.
 */
const AHEAD_BYTES = 1_000_000
const GREETING = -1
const GREETINGS = 'greetings'

let bus: Bus
let busName = ''
let own = -1
let senders = 1
let topics: string[] = []
/** Whether the message with this number is for this process. */
let isWanted: (number: number) => boolean = () => true
let text = ''
let sent = 0
/** The number of the next message from each server that is for this process. */
let received: number[] = []
/** Unset at full speed. */
let delaysMs: number[] | undefined
const greeted = new Set<number>()
let greetings: NodeJS.Timeout | undefined
let fault: string | undefined

function nextWanted(number: number): number {
  return isWanted(number) ? number : nextWanted(number + 1)
}

function take({ from, number, sentAt, text: { length } }: Message): void {
  if (number === GREETING) {
    greeted.add(from)
    return
  }
  if (number !== received[from] || length !== text.length)
    fault ??= `server ${from}: expected message ${received[from] ?? NaN}, got ${number} with ${length} characters`
  received[from] = nextWanted(number + 1)
  if (from !== own) delaysMs?.push(monotonicNow() - sentAt)
}

function publishNext(sentAt: number): void {
  const message = { from: own, number: sent, sentAt, text }
  bus.publish(topics[sent++ % topics.length] ?? '', message, delaysMs === undefined)
}

const commands = {
  async open(
    name: BusName,
    index: number,
    { servers, sharesTopics = false, sockets }: Layout,
    settings: Omit<Settings, 'topics' | 'hasSockets'>,
  ): Promise<Pick<Bus, 'addresses' | 'door'>> {
    const hasSockets = sockets !== undefined
    busName = name
    own = index
    senders = servers
    received = Array.from({ length: hasSockets ? 0 : servers }, () => 0)
    topics = Array.from({ length: hasSockets ? 1 : 100 }, (_, at) => `room:${at}`)
    if (sharesTopics) isWanted = (number) => (number % topics.length) % servers === own
    const wanted = [GREETINGS, ...topics.filter((_, at) => isWanted(at))]
    bus = await BUSES[name]({ ...settings, topics: wanted, hasSockets }, take)
    return { addresses: bus.addresses ?? [], door: bus.door }
  },

  async visit(door: Door, sockets: number): Promise<void> {
    received = [0]
    for (let left = sockets; left > 0; left--) await connectClient(door, left === 1 ? take : undefined)
  },

  /** Greets the others until `prepare`. Each greeting goes to all, so more servers greet less often. */
  greet(): void {
    const message = { from: own, number: GREETING, sentAt: 0, text }
    greetings = setInterval(() => bus.publish(GREETINGS, message, false), 100 * senders)
  },

  async whenGreeted(): Promise<void> {
    while (greeted.size < received.length) await setTimeout(50)
  },

  /** Call this on all servers before a round. */
  prepare(bytes: number, isPaced: boolean): void {
    clearInterval(greetings)
    text = 'x'.repeat(bytes - OTHER_BYTES)
    sent = 0
    received.fill(nextWanted(0))
    delaysMs = isPaced ? [] : undefined
  },

  /** Publishes at full speed, and returns the number of messages. */
  async burst(endAt: number): Promise<number> {
    const bytes = text.length + OTHER_BYTES
    for (let now = monotonicNow(); now < endAt; now = monotonicNow()) {
      const last = Math.min(sent + TURN_BYTES / bytes, Math.min(...received) + AHEAD_BYTES / bytes)
      const isAhead = sent >= last
      while (sent < last) publishNext(now)
      await (isAhead ? setTimeout(1) : setImmediate())
    }
    return sent
  },

  /** Publishes at even intervals, and returns the number of messages. The servers take turns. */
  async pace(startAt: number, endAt: number, perSecond: number): Promise<number> {
    const intervalMs = 1_000 / perSecond
    for (let at = startAt + (intervalMs * own) / senders; at < endAt; at += intervalMs) {
      const waitMs = at - monotonicNow()
      if (waitMs > 0) await setTimeout(Math.ceil(waitMs))
      publishNext(monotonicNow())
    }
    return sent
  },

  /** Waits for so many messages of each server, and returns their delays. Throws if one was wrong. */
  async receive(counts: readonly number[]): Promise<number[]> {
    while (fault === undefined && received.some((count, from) => count < (counts[from] ?? 0)))
      await setTimeout(2)
    if (fault !== undefined) throw new Error(`${busName}, ${fault}`)
    return delaysMs ?? []
  },
}

export type ServerCommands = typeof commands

serve(commands)
