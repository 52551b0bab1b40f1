import { existsSync } from 'node:fs'
import type { RequestOptions } from 'node:https'
import { homedir } from 'node:os'
import { join, posix } from 'node:path'
import { RollcallError } from '../base/errors.ts'
import { argumentError } from '../base/validation.ts'
import { readBoundedFile } from '../node/settings/bounded-file.ts'
import type { RegistrarOptions } from './options.ts'

/** How to connect to an engine. */
export interface EngineAddress {
  /** As the user gave it. */
  readonly text: string
  readonly isTls: boolean
  /** Comes before the path of each request, for an engine behind a reverse proxy. Without a slash at its end. */
  readonly prefix: string
  readonly options: RequestOptions
}

const DEFAULT_SOCKETS = { unix: '/var/run/docker.sock', npipe: '//./pipe/docker_engine' } as const
const DEFAULT_ENGINE =
  process.platform === 'win32' ? `npipe://${DEFAULT_SOCKETS.npipe}` : `unix://${DEFAULT_SOCKETS.unix}`
const DEFAULT_TLS_ENGINE = 'tcp://localhost:2376'
/** For an address without a port. The command `docker` uses it with TLS too. */
const DEFAULT_PORT = 2375
/** Host, port and path. Each may be missing. */
const TCP_ADDRESS = /^(\[[\da-f:.]+\]|[\w.-]*)(?::(\d{0,5}))?(\/[^?#]*)?$/i

/**
 * Reads the address and the TLS settings as the command `docker` does: https://docs.docker.com/reference/cli/docker/.
 * Throws `ROLLCALL_INVALID_ADDRESS` or `ROLLCALL_CONFIG_FILE`.
 */
export function readEngineAddress({ engine, env = process.env }: RegistrarOptions): EngineAddress {
  // An empty variable counts as not set.
  const isVerified = Boolean(env['DOCKER_TLS_VERIFY'])
  const isTls = isVerified || Boolean(env['DOCKER_TLS'])
  const text = engine ?? (env['DOCKER_HOST']?.trim() || (isTls ? DEFAULT_TLS_ENGINE : DEFAULT_ENGINE))
  const [, scheme, rest = text] = /^(\w+):\/\/(.*)$/.exec(text) ?? []
  if (scheme === 'unix' || scheme === 'npipe')
    return { text, isTls: false, prefix: '', options: { socketPath: rest || DEFAULT_SOCKETS[scheme] } }
  const [, host, port, path = '/'] = TCP_ADDRESS.exec(rest) ?? []
  // Without a scheme, an address with a path is more likely a socket whose `unix://` was forgotten.
  const isTcp = scheme === 'tcp' || (scheme === undefined && path === '/')
  if (!isTcp || host === undefined || Number(port) > 65_535) {
    const rule = 'must be unix://path, tcp://host:port, tcp://host:port/prefix or npipe://path'
    throw argumentError('The address of the engine', text, rule, 'ROLLCALL_INVALID_ADDRESS')
  }
  const prefix = new URL(posix.normalize(path), 'tcp://engine').pathname.replace(/\/$/, '')
  const options = { host: host.replace(/^\[|\]$/g, '') || 'localhost', port: Number(port || DEFAULT_PORT) }
  if (!isTls) return { text, isTls, prefix, options }
  const folder = env['DOCKER_CERT_PATH'] || env['DOCKER_CONFIG'] || defaultFolder()
  const client = existsSync(join(folder, 'cert.pem')) && {
    cert: readPem(folder, 'cert'),
    key: readPem(folder, 'key'),
  }
  const server = isVerified ? { ca: readPem(folder, 'ca') } : { rejectUnauthorized: false }
  return { text, isTls, prefix, options: { ...options, ...server, ...client } }
}

/** A user of a container may have no home folder. */
function defaultFolder(): string {
  try {
    return join(homedir(), '.docker')
  } catch (cause) {
    const message =
      'The TLS files for the engine cannot be found, because the user has no home folder. Set DOCKER_CERT_PATH'
    throw new RollcallError('ROLLCALL_CONFIG_FILE', message, { cause })
  }
}

function readPem(folder: string, name: string): Buffer {
  try {
    return readBoundedFile(join(folder, `${name}.pem`))
  } catch (cause) {
    const message = `The TLS file ${name}.pem for the engine cannot be read: ${(cause as Error).message}`
    throw new RollcallError('ROLLCALL_CONFIG_FILE', message, { cause })
  }
}
