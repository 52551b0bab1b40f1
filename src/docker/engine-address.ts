import { existsSync } from 'node:fs'
import type { RequestOptions } from 'node:https'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { RollcallError } from '../base/errors.ts'
import { argumentError } from '../registry/api/check.ts'
import { readBoundedFile } from '../settings/bounded-file.ts'
import type { RegistrarOptions } from './options.ts'

/** How to connect to an engine. */
export interface EngineAddress {
  /** As the user gave it. */
  readonly text: string
  readonly isTls: boolean
  readonly options: RequestOptions
}

const DEFAULT_ENGINE =
  process.platform === 'win32' ? 'npipe:////./pipe/docker_engine' : 'unix:///var/run/docker.sock'

/**
 * Reads the address and the TLS settings as the command `docker` does: https://docs.docker.com/reference/cli/docker/.
 * Throws `ROLLCALL_INVALID_ADDRESS` or `ROLLCALL_CONFIG_FILE`.
 */
export function readEngineAddress({ engine, env = process.env }: RegistrarOptions): EngineAddress {
  // An empty variable counts as not set.
  const text = engine ?? (env['DOCKER_HOST'] || DEFAULT_ENGINE)
  const [, scheme = 'tcp', rest = text] = /^(\w+):\/\/(.*)$/.exec(text) ?? []
  if ((scheme === 'unix' || scheme === 'npipe') && rest !== '')
    return { text, isTls: false, options: { socketPath: rest } }
  const [, host, port] =
    (scheme === 'tcp' ? /^(\[[\da-f:.]+\]|[\w.-]*)(?::(\d{1,5}))?\/?$/i.exec(rest) : null) ?? []
  if (host === undefined || Number(port) > 65_535) {
    const rule = 'must be unix://path, tcp://host:port or npipe://path'
    throw argumentError('The address of the engine', text, rule, 'ROLLCALL_INVALID_ADDRESS')
  }
  const isVerified = Boolean(env['DOCKER_TLS_VERIFY'])
  const isTls = isVerified || Boolean(env['DOCKER_TLS'])
  const options = {
    host: host.replace(/^\[|\]$/g, '') || 'localhost',
    port: Number(port ?? (isTls ? 2376 : 2375)),
  }
  if (!isTls) return { text, isTls, options }
  const folder = env['DOCKER_CERT_PATH'] || env['DOCKER_CONFIG'] || defaultFolder()
  const client = existsSync(join(folder, 'cert.pem')) && {
    cert: readPem(folder, 'cert'),
    key: readPem(folder, 'key'),
  }
  const server = isVerified ? { ca: readPem(folder, 'ca') } : { rejectUnauthorized: false }
  return { text, isTls, options: { ...options, ...server, ...client } }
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
