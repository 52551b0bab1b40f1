import { readFile } from 'node:fs/promises'
import type { ConsoleOptions } from '../../console/server/console.ts'
import type { CreateRegistryOptions } from '../../create-options.ts'
import { RollcallError } from '../../errors.ts'
import type { HttpServerOptions } from '../../http/options.ts'
import { isRecord, printValue } from '../../tracker/validation.ts'
import { isLogLevel, LOG_LEVELS } from './agent-log.ts'
import type { LogLevel } from './agent-log.ts'

/** What a node does besides being one. */
export interface Role {
  readonly name: 'proxy' | 'docker'
  /** Options of `serveProxy` or `createRegistrar`. */
  readonly options: Readonly<Record<string, unknown>>
}

/** Options from the command line. Undefined options come from the config file, or have their default. */
export interface AgentFlags {
  readonly role?: Role | undefined
  readonly config: string | undefined
  /** Options of `createRegistry`. */
  readonly registry: Readonly<Record<string, unknown>>
  /** Options of `serveHttp`. */
  readonly http: Readonly<Record<string, unknown>>
  readonly secretFile: string | undefined
  readonly tokenFile: string | undefined
  readonly readTokenFile: string | undefined
  readonly adminTokenFile?: string | undefined
  /** The path of the socket. True: the default path. */
  readonly console: string | true | undefined
  readonly logLevel: LogLevel | undefined
}

/** The complete options of a standalone node. */
export interface AgentConfig {
  readonly registry: CreateRegistryOptions
  /** Undefined: no HTTP API. */
  readonly http: HttpServerOptions | undefined
  readonly role: Role | undefined
  /** Undefined: no console. */
  readonly console: ConsoleOptions | undefined
  readonly logLevel: LogLevel
}

/** Options whose values are objects with functions, which JSON cannot contain. */
const CODE_ONLY_OPTIONS = ['transport', 'clock', 'random', 'logger', 'authorize']

/**
 * Merges the options from all sources. The command line has priority over the environment, and the environment over the
 * config file. The values are checked later, by `createRegistry`, `serveHttp` and `openConsole`.
 *
 * Rejects with `ROLLCALL_CONFIG_FILE` or `ROLLCALL_INVALID_OPTION`.
 */
export async function readAgentConfig(flags: AgentFlags, env: NodeJS.ProcessEnv): Promise<AgentConfig> {
  const file = flags.config === undefined ? {} : await readConfig(flags.config)
  const { role } = flags
  const { http, console: consoleInFile, logLevel = 'info', ...others } = file
  const registryInFile = Object.fromEntries(Object.entries(others).filter(([name]) => name !== role?.name))
  const httpInFile = sectionOf('http', http)
  if (!isLogLevel(logLevel)) {
    throw new RollcallError(
      'ROLLCALL_INVALID_OPTION',
      `logLevel must be one of ${LOG_LEVELS.join(', ')}, not ${printValue(logLevel)}`,
    )
  }
  checkFileOptions(registryInFile)
  checkFileOptions(httpInFile)
  const secret = await readClusterSecret(flags.secretFile)
  const { ROLLCALL_TOKEN, ROLLCALL_READ_TOKEN, ROLLCALL_ADMIN_TOKEN } = env
  const token = (await readSecret(flags.tokenFile)) ?? ROLLCALL_TOKEN
  const readToken = (await readSecret(flags.readTokenFile)) ?? ROLLCALL_READ_TOKEN
  const adminToken = (await readSecret(flags.adminTokenFile)) ?? ROLLCALL_ADMIN_TOKEN
  // A node with a role often runs beside an agent, which has the default port.
  const hasHttp = role === undefined || http !== undefined || flags.http['port'] !== undefined
  return {
    registry: { ...registryInFile, ...withoutUndefined({ ...flags.registry, secret }) },
    http: hasHttp
      ? { ...httpInFile, ...withoutUndefined({ ...flags.http, token, readToken, adminToken }) }
      : undefined,
    role: role && {
      ...role,
      options: { ...sectionOf(role.name, others[role.name]), ...withoutUndefined(role.options) },
    },
    console: consoleOptionsOf(flags.console ?? consoleInFile),
    logLevel: flags.logLevel ?? logLevel,
  }
}

function sectionOf(name: string, section: unknown = {}): Readonly<Record<string, unknown>> {
  if (isRecord(section)) return section
  throw new RollcallError('ROLLCALL_INVALID_OPTION', `${name} must be an object, not ${printValue(section)}`)
}

/** Rejects with `ROLLCALL_CONFIG_FILE`. */
export async function readJson(path: string): Promise<unknown> {
  const text = await readText(path)
  try {
    return JSON.parse(text)
  } catch (cause) {
    throw fileError(path, `must contain valid JSON: ${(cause as Error).message}`, cause)
  }
}

async function readConfig(path: string): Promise<Readonly<Record<string, unknown>>> {
  const config = await readJson(path)
  if (!isRecord(config)) throw fileError(path, 'must contain a JSON object')
  return config
}

/** Reads a secret or a token. Ignores a line break at its end. Rejects with `ROLLCALL_CONFIG_FILE`. */
export async function readSecret(path: string | undefined): Promise<string | undefined> {
  if (path === undefined) return undefined
  const secret = (await readText(path)).replace(/\r?\n$/, '')
  if (secret === '') throw fileError(path, 'must not be empty')
  return secret
}

/** Reads the secret of the cluster. A file with several lines has one secret on each, as in the option `secret`. */
async function readClusterSecret(path: string | undefined): Promise<string | readonly string[] | undefined> {
  const secrets = (await readSecret(path))?.split(/\r?\n/)
  return secrets?.length === 1 ? secrets[0] : secrets
}

async function readText(path: string): Promise<string> {
  try {
    return await readFile(path, 'utf8')
  } catch (cause) {
    throw fileError(path, `cannot be read: ${(cause as Error).message}`, cause)
  }
}

function checkFileOptions(options: Readonly<Record<string, unknown>>): void {
  const name = CODE_ONLY_OPTIONS.find((each) => Object.hasOwn(options, each))
  if (name === undefined) return
  throw new RollcallError(
    'ROLLCALL_INVALID_OPTION',
    `the option ${printValue(name)} cannot be set in a file, only in code`,
  )
}

function consoleOptionsOf(value: unknown): ConsoleOptions | undefined {
  if (value === undefined || value === false) return undefined
  if (value === true) return {}
  if (typeof value === 'string') return { path: value }
  throw new RollcallError(
    'ROLLCALL_INVALID_OPTION',
    `console must be a path, true or false, not ${printValue(value)}`,
  )
}

const withoutUndefined = (options: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> =>
  Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))

const fileError = (path: string, rule: string, cause?: unknown): RollcallError =>
  new RollcallError('ROLLCALL_CONFIG_FILE', `The file ${printValue(path)} ${rule}`, { cause })
