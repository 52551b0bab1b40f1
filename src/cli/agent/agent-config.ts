import type { ConsoleOptions } from '../../console/server/console.ts'
import type { CreateRegistryOptions } from '../../node/create-options.ts'
import { RollcallError } from '../../base/errors.ts'
import { TOKEN_SYNTAX, type HttpServerOptions } from '../../http/options.ts'
import { withVariables } from '../../node/settings/environment.ts'
import { normalizeOptions } from '../../node/settings/normalize-options.ts'
import { readSecretFile } from '../../node/settings/secrets.ts'
import { fileSource, sourceError, type Warn } from '../../node/settings/text-file.ts'
import { readTokenFile, readTokenVariable } from '../../node/settings/tokens.ts'
import { splitIds, splitList, switchOf } from '../../node/settings/values.ts'
import { isRecord, printValue } from '../../base/validation.ts'
import { isLogLevel, LOG_LEVELS } from './agent-log.ts'
import type { LogLevel } from './agent-log.ts'

type Options = Readonly<Record<string, unknown>>

/** What a node does besides being one. */
export interface Role {
  readonly name: 'proxy' | 'docker'
  /** Options of `serveProxy` or `createRegistrar`. */
  readonly options: Options
}

/** Options from the command line. Undefined options come from the config file, or have their default. */
export interface AgentFlags {
  readonly role?: Role | undefined
  readonly config: string | undefined
  /** Options of `createRegistry`. */
  readonly registry: Options
  /** Options of `serveHttp`. */
  readonly http: Options
  readonly secretFile: string | undefined
  readonly tokenFile: string | undefined
  readonly readTokenFile: string | undefined
  readonly adminTokenFile?: string | undefined
  /** The path of the socket, or a word such as `false`. True: the default path. */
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
 * Rejects with `ROLLCALL_CONFIG_FILE`, `ROLLCALL_INVALID_ARGUMENT` or `ROLLCALL_INVALID_OPTION`.
 */
export async function readAgentConfig(
  flags: AgentFlags,
  env: NodeJS.ProcessEnv,
  warn: Warn,
): Promise<AgentConfig> {
  const file = flags.config === undefined ? {} : await readConfig(flags.config, warn)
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
  // A proxy or a registrar often runs beside an agent, which already listens on the default HTTP port. So it gets an
  // HTTP API only if its options ask for one.
  const hasHttp = role === undefined || http !== undefined || flags.http['port'] !== undefined
  const given = givenOptions(flags, env, registryInFile, warn)
  return {
    registry: registryOptionsOf(given, registryInFile),
    http: hasHttp
      ? withoutUndefined({
          allowAnyone: registryInFile['allowAnyone'],
          ...httpInFile,
          ...withoutUndefined({
            ...flags.http,
            allowAnyone: given['allowAnyone'],
            ...tokensOf(flags, env, warn),
          }),
        })
      : undefined,
    role: role && {
      ...role,
      options: { ...sectionOf(role.name, others[role.name]), ...withoutUndefined(role.options) },
    },
    console: consoleOptionsOf(flags.console ?? consoleInFile),
    logLevel: flags.logLevel ?? logLevel,
  }
}

function sectionOf(name: string, section: unknown = {}): Options {
  if (isRecord(section)) return section
  throw new RollcallError('ROLLCALL_INVALID_OPTION', `${name} must be an object, not ${printValue(section)}`)
}

async function readConfig(path: string, warn: Warn): Promise<Options> {
  const { readJsonFile } = await import('../../node/settings/json-file.ts')
  const config = readJsonFile(path, warn)
  if (!isRecord(config)) throw sourceError(fileSource(path), 'must contain a JSON object')
  return config
}

/** The options of the node that the flags and the variables set. */
function givenOptions(flags: AgentFlags, env: NodeJS.ProcessEnv, file: Options, warn: Warn): Options {
  const { secretFile } = flags
  const inFlags: Options = {
    ...(normalizeOptions(flags.registry) as Options),
    ...(secretFile !== undefined && readSecretFile(secretFile, warn)),
  }
  return withVariables(inFlags, env, warn, file['secret'] !== undefined)
}

function registryOptionsOf(given: Options, file: Options): Options {
  const inFile = Object.entries(file)
    .filter(([option]) => option !== 'fallbackSecret' || given['secret'] === undefined)
    .map(([option, value]): [string, unknown] => [
      option,
      isListText(option, value) ? (option === 'administrators' ? splitIds : splitList)(value) : value,
    ])
  return { ...Object.fromEntries(inFile), ...given }
}

const isListText = (option: string, value: unknown): value is string =>
  ['listen', 'advertise', 'join', 'administrators'].includes(option) &&
  typeof value === 'string' &&
  value !== ''

function tokensOf(flags: AgentFlags, env: NodeJS.ProcessEnv, warn: Warn): Options {
  const read = (path: string | undefined, name: string): string | undefined => {
    if (path !== undefined) return readTokenFile(path, TOKEN_SYNTAX, warn)
    const text = env[name]
    return text === undefined ? undefined : readTokenVariable(name, text, TOKEN_SYNTAX, warn)
  }
  return {
    token: read(flags.tokenFile, 'ROLLCALL_TOKEN'),
    readToken: read(flags.readTokenFile, 'ROLLCALL_READ_TOKEN'),
    adminToken: read(flags.adminTokenFile, 'ROLLCALL_ADMIN_TOKEN'),
  }
}

function checkFileOptions(options: Options): void {
  const name = CODE_ONLY_OPTIONS.find((each) => Object.hasOwn(options, each))
  if (name === undefined) return
  throw new RollcallError(
    'ROLLCALL_INVALID_OPTION',
    `the option ${printValue(name)} cannot be set in a file, only in code`,
  )
}

function consoleOptionsOf(value: unknown): ConsoleOptions | undefined {
  const isOn = typeof value === 'string' ? switchOf(value.trim()) : value
  if (value === undefined || isOn === false) return undefined
  if (isOn === true) return {}
  if (typeof value === 'string') return { path: value }
  throw new RollcallError(
    'ROLLCALL_INVALID_OPTION',
    `console must be a path, true or false, not ${printValue(value)}`,
  )
}

const withoutUndefined = (options: Options): Options =>
  Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
