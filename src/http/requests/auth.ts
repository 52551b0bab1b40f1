import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { CLIENT_HEADERS, clientsIn } from '../../base/forwarded.ts'
import { interfaceAddresses, isLoopback } from '../../base/this-host.ts'
import type { ResolvedHttpOptions } from '../options.ts'
import { HttpError } from '../responses/problem.ts'

/** Who may use a route. `open`: everybody, without a token. */
type Access = 'open' | 'read' | 'write' | 'admin'

/** What a route demands of its clients. */
export interface Guard {
  readonly access: Access
  /**
   * When Envoy polls over loopback, it puts another address of its machine into `X-Forwarded-For`, and can send no token. Other
   * routes do not trust such an address, because behind NAT a stranger may seem to come from it.
   */
  readonly isForEnvoy?: boolean
}

const CHALLENGE = { 'WWW-Authenticate': 'Bearer realm="rollcall"' }

/** Checks bearer tokens (RFC 6750). */
export class Auth {
  readonly #write: Buffer | undefined
  readonly #read: Buffer | undefined
  readonly #admin: Buffer | undefined
  readonly #allowAnyone: boolean
  readonly #isLocal: boolean

  constructor({ token, readToken, adminToken, allowAnyone, isLocal }: ResolvedHttpOptions) {
    this.#allowAnyone = allowAnyone
    this.#isLocal = isLocal
    this.#write = token === undefined ? undefined : digest(token)
    this.#read = readToken === undefined ? undefined : digest(readToken)
    this.#admin = adminToken === undefined ? undefined : digest(adminToken)
  }

  /** Throws `ROLLCALL_HTTP_UNAUTHORIZED` or `ROLLCALL_HTTP_FORBIDDEN` when the request may not use the route. */
  check({ access, isForEnvoy = false }: Guard, request: IncomingMessage): void {
    if (access === 'open') return
    const given = bearerOf(request.headers.authorization)
    if (access === 'read' && this.#read === undefined) {
      if (this.#allowAnyone || (this.#isLocal && !isForwarded(request, isForEnvoy))) return
      if (given === undefined)
        throw forbidden(
          'This read needs a token: set the option readToken, or set allowAnyone to let everyone read',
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

/** Whether a proxy says that a request comes from another machine. Not every proxy says so. */
function isForwarded({ headers }: IncomingMessage, isForEnvoy: boolean): boolean {
  const clients = CLIENT_HEADERS.flatMap((name) => clientsIn(headers, name)).filter(
    (each) => !isLoopback(each),
  )
  const own = isForEnvoy ? interfaceAddresses() : []
  return clients.some((client) => !own.includes(client))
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
