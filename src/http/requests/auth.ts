import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { ResolvedHttpOptions } from '../options.ts'
import { HttpError } from '../responses/problem.ts'

/** Who may use a route. `open`: everybody, without a token. */
export type Access = 'open' | 'read' | 'write' | 'admin'

const CHALLENGE = { 'WWW-Authenticate': 'Bearer realm="rollcall"' }

/** Checks bearer tokens (RFC 6750). */
export class Auth {
  readonly #write: Buffer | undefined
  readonly #read: Buffer | undefined
  readonly #admin: Buffer | undefined
  readonly #allowAnyone: boolean

  constructor({ token, readToken, adminToken, allowAnyone }: ResolvedHttpOptions) {
    this.#allowAnyone = allowAnyone
    this.#write = token === undefined ? undefined : digest(token)
    this.#read = readToken === undefined ? undefined : digest(readToken)
    this.#admin = adminToken === undefined ? undefined : digest(adminToken)
  }

  /** Throws `ROLLCALL_HTTP_UNAUTHORIZED` or `ROLLCALL_HTTP_FORBIDDEN` when the request may not use the route. */
  check(access: Access, request: IncomingMessage): void {
    if (access === 'open') return
    const given = bearerOf(request.headers.authorization)
    if (access === 'read' && this.#read === undefined) {
      if (this.#allowAnyone) return
      if (given === undefined)
        throw forbidden(
          'Reads need a token: set the option readToken, or set allowAnyone to let everyone read',
        )
    }
    if (access === 'write' && this.#write === undefined)
      throw forbidden('Writes are disabled: set the option token to allow them')
    if (access === 'admin' && this.#admin === undefined)
      throw forbidden('Levers are disabled over HTTP: set the option adminToken to allow them')
    if (given === undefined)
      throw unauthorized('A bearer token is required: send Authorization: Bearer <token>')
    // Always compare with all tokens, so that the response time does not reveal which one nearly matched.
    const mayWrite = isSame(given, this.#write)
    const mayRead = isSame(given, this.#read)
    const isAdmin = isSame(given, this.#admin)
    if (!mayWrite && !mayRead && !isAdmin) throw unauthorized('The bearer token is wrong')
    if (access === 'admin' && !isAdmin) throw forbidden('Levers need the token of the option adminToken')
    if (access === 'write' && !mayWrite)
      throw forbidden(isAdmin ? 'This token allows levers and reads only' : 'This token allows reads only')
  }
}

const forbidden = (detail: string): HttpError => new HttpError('ROLLCALL_HTTP_FORBIDDEN', 403, detail)

const unauthorized = (detail: string): HttpError =>
  new HttpError('ROLLCALL_HTTP_UNAUTHORIZED', 401, detail, CHALLENGE)

function bearerOf(header: string | undefined): Buffer | undefined {
  const token = /^bearer +(\S+) *$/i.exec(header ?? '')?.[1]
  return token === undefined ? undefined : digest(token)
}

/** Digests have one length, which `timingSafeEqual` requires. */
const digest = (token: string): Buffer => createHash('sha256').update(token).digest()

const isSame = (given: Buffer, expected: Buffer | undefined): boolean =>
  expected !== undefined && timingSafeEqual(given, expected)
