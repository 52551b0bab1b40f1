import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ServerResponse } from 'node:http'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { expect } from 'vitest'

/** A TCP connection that sends any text and collects everything received. */
export class RawConnection {
  readonly socket: Socket
  text = ''
  isClosed = false

  constructor(port: number) {
    this.socket = connect(port, '127.0.0.1')
    this.socket.setEncoding('latin1').on('data', (text: string) => (this.text += text))
    this.socket.on('close', () => (this.isClosed = true)).on('error', () => undefined)
  }

  write(...lines: readonly string[]): void {
    this.socket.write(lines.join('\r\n'))
  }

  /** Waits until the received text matches. */
  async receive(pattern: RegExp): Promise<void> {
    await expect.poll(() => this.text, { interval: 5 }).toMatch(pattern)
  }

  async waitForClose(): Promise<void> {
    await expect.poll(() => this.isClosed, { interval: 5 }).toBe(true)
  }

  get statuses(): number[] {
    return [...this.text.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, status]) => Number(status))
  }
}

/** Resolves when a server of this process has the head of the next request. Returns its response. */
export const nextRequest = (): Promise<ServerResponse> =>
  new Promise((resolve) => {
    subscribe('http.server.request.start', function onStart(message) {
      unsubscribe('http.server.request.start', onStart)
      resolve((message as { response: ServerResponse }).response)
    })
  })

/** Head of a PUT, without the length of its body. */
export const PUT =
  'PUT /v1/registrations/mail HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer t\r\nContent-Type: application/json'
/** Body for `PUT`. */
export const BODY = JSON.stringify({ name: 'Mail', version: '1.0.0', leaseMs: 60_000 })
/** A complete request. */
export const GET = 'GET /v1/services HTTP/1.1\r\nHost: localhost\r\n\r\n'
