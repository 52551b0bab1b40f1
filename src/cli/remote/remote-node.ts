import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import { RollcallError } from '../../base/errors.ts'
import type { Warn } from '../../node/settings/text-file.ts'
import { readTokenFile, readTokenVariable } from '../../node/settings/tokens.ts'
import { unquote } from '../../node/settings/values.ts'
import { argumentError } from '../../base/validation.ts'
import { UsageError } from '../exit.ts'
import { noRouteError } from './routes.ts'

/** A node that the command asks over HTTP. */
export interface RemoteNode {
  /** Without a slash at its end. It can have a path, if a proxy serves the API below one. */
  readonly url: string
  /** The longest wait for a connection, and for each part of a response that is not a stream. */
  readonly timeoutMs: number
  readonly readToken: string | undefined
  readonly adminToken: string | undefined
}

interface Flags {
  readonly url?: string
  readonly socket?: string
  readonly tokenFile?: string
  readonly httpTimeoutMs?: number
  /** Of `doctor`. */
  readonly timeoutMs?: number
}

/** Longer than the default wait of `doctor`, which answers only at its end. */
const DEFAULT_TIMEOUT_MS = 30_000
const MAX_TIMEOUT_MS = 3_600_000

/** Wider than the tokens of a node, because a proxy in front of it may check the token. */
const HEADER_SYNTAX = { pattern: /^[!-~]+$/, rule: 'must consist of visible ASCII characters' }

/** From the fewest rights to the most. A read sends the first one that is set. */
const TOKEN_VARIABLES = ['ROLLCALL_READ_TOKEN', 'ROLLCALL_TOKEN', 'ROLLCALL_ADMIN_TOKEN']

/** Adds the flags for HTTP to the program, and to each command that can ask a console. */
export function addRemoteFlags(command: Command): void {
  if (command.parent === null || asksNode(command)) {
    command
      .option('--url <url>', 'ask a node over HTTP. Default: $ROLLCALL_URL')
      .option('--token-file <file>', 'token for --url. Default: $ROLLCALL_*TOKEN')
      .option('--http-timeout-ms <ms>', 'longest wait for --url. Default 30,000', readTimeout)
  }
  for (const each of command.commands) addRemoteFlags(each)
}

const asksNode = (command: Command): boolean => command.options.some(({ long }) => long === '--socket')

function readTimeout(text: string): number {
  const ms = Number(text)
  if (Number.isInteger(ms) && ms >= 1 && ms <= MAX_TIMEOUT_MS) return ms
  throw new InvalidArgumentError('It must be a whole number of ms, from 1 to 3,600,000.')
}

/**
 * Returns the node that a parsed command must ask over HTTP, or undefined if it must not use HTTP. Flags have priority over
 * the environment.
 *
 * Throws a `UsageError`, `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_URL_NO_ROUTE` or `ROLLCALL_CONFIG_FILE`.
 */
export function remoteNodeOf(command: Command, env: NodeJS.ProcessEnv, warn: Warn): RemoteNode | undefined {
  if (!asksNode(command)) {
    const flags = command.parent?.optsWithGlobals<Flags>() ?? {}
    if (flags.url !== undefined) throw noRouteError(command.name())
    checkLocal(flags)
    return undefined
  }
  const flags = command.optsWithGlobals<Flags>()
  if (flags.url !== undefined && flags.socket !== undefined) {
    throw new UsageError('give --url or --socket, not both')
  }
  const url =
    flags.url ?? (flags.socket === undefined ? unquote(env['ROLLCALL_URL'] ?? '') || undefined : undefined)
  if (url === undefined) {
    checkLocal(flags)
    return undefined
  }
  const inFile = flags.tokenFile === undefined ? undefined : readTokenFile(flags.tokenFile, HEADER_SYNTAX)
  return {
    url: readUrl(url),
    timeoutMs: flags.httpTimeoutMs ?? DEFAULT_TIMEOUT_MS + (flags.timeoutMs ?? 0),
    ...(inFile === undefined ? tokensOf(env, warn) : { readToken: inFile, adminToken: inFile }),
  }
}

function checkLocal({ tokenFile, httpTimeoutMs }: Flags): void {
  if (tokenFile !== undefined || httpTimeoutMs !== undefined) {
    throw new UsageError('--token-file and --http-timeout-ms need --url')
  }
}

function readUrl(text: string): string {
  // This error does not repeat the text, because it may contain a password.
  if (/^[^/]*(?:\/\/)?[^/]*@|[?#]/.test(text)) {
    throw new RollcallError(
      'ROLLCALL_INVALID_ARGUMENT',
      'The URL must have no user, password, query or fragment. Give a token with --token-file',
    )
  }
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text)) {
    throw argumentError('The URL', text, 'must look like http://host:7780 or https://host')
  }
  return new URL(text).href.replace(/\/+$/, '')
}

function tokensOf(env: NodeJS.ProcessEnv, warn: Warn): Pick<RemoteNode, 'readToken' | 'adminToken'> {
  const filled = TOKEN_VARIABLES.filter((name) => unquote(env[name] ?? '') !== '')
  const empty = TOKEN_VARIABLES.find((name) => env[name] !== undefined && !filled.includes(name))
  if (empty !== undefined) warn(`the variable ${empty} is empty, so it gives no token`)
  const read = (name = ''): string | undefined =>
    filled.includes(name) ? readTokenVariable(name, env[name] ?? '', HEADER_SYNTAX) : undefined
  return { readToken: read(filled[0]), adminToken: read('ROLLCALL_ADMIN_TOKEN') }
}
