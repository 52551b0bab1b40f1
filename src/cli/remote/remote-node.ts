import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import { RollcallError } from '../../errors.ts'
import { argumentError } from '../../tracker/validation.ts'
import { readSecret } from '../agent/agent-config.ts'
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
 * Rejects with a `UsageError`, `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_URL_NO_ROUTE` or `ROLLCALL_CONFIG_FILE`.
 */
export async function remoteNodeOf(
  command: Command,
  env: NodeJS.ProcessEnv,
): Promise<RemoteNode | undefined> {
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
  const { ROLLCALL_URL, ROLLCALL_READ_TOKEN, ROLLCALL_TOKEN, ROLLCALL_ADMIN_TOKEN } = env
  const url = flags.url ?? (flags.socket === undefined ? ROLLCALL_URL || undefined : undefined)
  if (url === undefined) {
    checkLocal(flags)
    return undefined
  }
  const inFile = await readSecret(flags.tokenFile)
  return {
    url: readUrl(url),
    timeoutMs: flags.httpTimeoutMs ?? DEFAULT_TIMEOUT_MS + (flags.timeoutMs ?? 0),
    // A read sends the token with the fewest rights.
    readToken: checkToken(inFile ?? (ROLLCALL_READ_TOKEN || ROLLCALL_TOKEN || ROLLCALL_ADMIN_TOKEN)),
    adminToken: checkToken(inFile ?? ROLLCALL_ADMIN_TOKEN),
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

function checkToken(token: string | undefined): string | undefined {
  if (token === undefined || /^[!-~]*$/.test(token)) return token || undefined
  throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', 'The token must consist of visible ASCII characters')
}
