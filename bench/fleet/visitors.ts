import { randomBytes } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { Presence } from 'phoenix'
import { WebSocket } from 'ws'

const READ_BUFFER = Buffer.alloc(1024 * 1024)
/** The first byte of a WebSocket frame with a whole text. No HTTP header has it. */
const TEXT_FRAME = 0x81
const MASKED = 0x80

/** A WebSocket client that discards what it gets. Thousands of full clients would need more CPU than the servers. */
export class Visitor {
  /** Time from its dial to the start of its first message. */
  waitMs: number | undefined
  readonly #socket: Socket

  constructor(port: number, user: string) {
    const start = performance.now()
    const callback = (length: number): boolean => {
      if (this.waitMs === undefined && READ_BUFFER.subarray(0, length).includes(TEXT_FRAME))
        this.waitMs = performance.now() - start
      return true
    }
    this.#socket = connect({ host: '127.0.0.1', port, onread: { buffer: READ_BUFFER, callback } })
    this.#socket.on('error', (error) => {
      if (this.waitMs === undefined) throw error
    })
    const request = [
      `GET /${user} HTTP/1.1`,
      `Host: 127.0.0.1:${port}`,
      'Upgrade: websocket',
      'Connection: Upgrade',
      `Sec-WebSocket-Key: ${randomBytes(16).toString('base64')}`,
      'Sec-WebSocket-Version: 13',
    ]
    this.#socket.write(`${request.join('\r\n')}\r\n\r\n`)
  }

  /** Sends a short ASCII text. A mask of zeros leaves it as it is. */
  say(text: string): void {
    this.#socket.write(Buffer.from([TEXT_FRAME, MASKED | text.length, 0, 0, 0, 0, ...Buffer.from(text)]))
  }

  leave(): void {
    this.#socket.destroy()
  }
}

type State = Record<string, { readonly metas: readonly { readonly status: string }[] }>

/** A full client, which applies all messages as a browser does. */
export class Page {
  #state: State = {}

  constructor(port: number) {
    new WebSocket(`ws://127.0.0.1:${port}/page`).on('message', (data: Buffer) => {
      const { event, payload } = JSON.parse(String(data)) as { event: string; payload: never }
      this.#state = Presence[event === 'presence_state' ? 'syncState' : 'syncDiff'](
        this.#state,
        payload,
      ) as State
    })
  }

  /** The number of pages in the room. */
  get pages(): number {
    return this.#state['page']?.metas.length ?? 0
  }

  /** Whether it shows exactly so many visitors, each once and with this status. */
  shows(count: number, status: string): boolean {
    const visitors = Object.entries(this.#state).filter(([user]) => user !== 'page')
    return (
      visitors.length === count &&
      visitors.every(([, { metas }]) => metas.length === 1 && metas[0]?.status === status)
    )
  }
}
