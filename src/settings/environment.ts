import { PROFILES, type Profile } from '../profiles.ts'
import { printValue } from '../base/validation.ts'
import { readSecretFile, readSecretVariable, type SecretOptions } from './secrets.ts'
import { sourceError, variableSource, warnProcess, type Warn } from './text-file.ts'
import { splitIds, splitList, switchOf, unquote } from './values.ts'

/** Options of `createRegistry` and `createTracker`. An option whose variable is not set, or is empty, is absent. */
export interface EnvOptions {
  readonly name?: string
  readonly zone?: string
  readonly cluster?: string
  readonly listen?: readonly string[]
  readonly advertise?: readonly string[]
  readonly join?: readonly string[]
  readonly requireSeedMajority?: boolean
  readonly profile?: Profile
  readonly identityFile?: string
  readonly stateFile?: string
  readonly secret?: string | readonly string[]
  readonly fallbackSecret?: readonly string[]
  /** `createTracker` ignores it. */
  readonly administrators?: readonly string[]
  /** `createTracker` ignores it. */
  readonly safeRollouts?: boolean
}

export type Env = Readonly<Record<string, string | undefined>>

/**
 * The variable of each option. Only these names are read. So the variables that Kubernetes sets for a Service named
 * rollcall, such as `ROLLCALL_PORT`, have no effect.
 */
export const VARIABLES = {
  name: 'ROLLCALL_NAME',
  zone: 'ROLLCALL_ZONE',
  cluster: 'ROLLCALL_CLUSTER',
  listen: 'ROLLCALL_LISTEN',
  advertise: 'ROLLCALL_ADVERTISE',
  join: 'ROLLCALL_JOIN',
  requireSeedMajority: 'ROLLCALL_REQUIRE_SEED_MAJORITY',
  profile: 'ROLLCALL_PROFILE',
  identityFile: 'ROLLCALL_IDENTITY_FILE',
  stateFile: 'ROLLCALL_STATE_FILE',
  administrators: 'ROLLCALL_ADMINISTRATORS',
  safeRollouts: 'ROLLCALL_SAFE_ROLLOUTS',
} as const

export const SECRET_VARIABLES = ['ROLLCALL_SECRET', 'ROLLCALL_SECRET_FILE'] as const

/**
 * Returns the options that the environment variables `ROLLCALL_NAME`, `_ZONE`, `_CLUSTER`, `_LISTEN`, `_ADVERTISE`,
 * `_JOIN`, `_REQUIRE_SEED_MAJORITY`, `_SECRET`, `_SECRET_FILE`, `_PROFILE`, `_IDENTITY_FILE`, `_STATE_FILE`,
 * `_ADMINISTRATORS` and `_SAFE_ROLLOUTS` set. Lists take commas. Reports doubtful values with `process.emitWarning`.
 *
 * Throws `ROLLCALL_INVALID_OPTION` or `ROLLCALL_CONFIG_FILE`. An empty secret is an error, because the cluster would be
 * open to everyone. A malformed value of `ROLLCALL_ADMINISTRATORS` or `ROLLCALL_SAFE_ROLLOUTS` is ignored, with a warning.
 *
 * @example
 * // Options before the variables are defaults. Options after them always count.
 * const registry = await createRegistry({ name: 'billing', ...optionsFromEnv() })
 */
export function optionsFromEnv(env: Readonly<Record<string, string | undefined>> = process.env): EnvOptions {
  const empty = emptySecretVariable(env)
  if (empty !== undefined)
    throw sourceError(variableSource(empty), 'is empty: set it, or remove it for a cluster without a secret')
  return readVariables(env, warnProcess)
}

/** The name of a variable for the secret that is empty, if no other one gives a secret. */
export function emptySecretVariable(env: Env): string | undefined {
  const given = SECRET_VARIABLES.filter((name) => env[name] !== undefined)
  return given.every((name) => textOf(env, name) === undefined) ? given[0] : undefined
}

/** As `optionsFromEnv`, but an empty secret counts as absent. */
export function readVariables(env: Env, warn: Warn): EnvOptions {
  const options = Object.entries(VARIABLES).flatMap(([option, name]) => {
    const text = textOf(env, name)
    const value = text === undefined ? [] : parse(option, name, text, warn)
    return Array.isArray(value) && value.length === 0 ? [] : [[option, value] as const]
  })
  return { ...Object.fromEntries(options), ...readSecret(env, warn) }
}

const textOf = (env: Env, name: string): string | undefined => unquote(env[name] ?? '') || undefined

/** An empty list means that the option is absent. */
function parse(option: string, name: string, text: string, warn: Warn): string | boolean | readonly string[] {
  if (['listen', 'advertise', 'join'].includes(option)) return splitList(text)
  if (option === 'name' || option === 'zone') return text.normalize('NFC')
  if (option === 'requireSeedMajority') return parseSwitch(name, text)
  // Earlier versions start with any value of the next two variables.
  const ignore = (value: string, rule: string): [] => {
    warn(`The variable ${name} must be ${rule}, so ${printValue(value)} is ignored`)
    return []
  }
  if (option === 'safeRollouts') return switchOf(text) ?? ignore(text, 'true or false')
  if (option === 'administrators')
    return splitIds(text).flatMap((id) => (/^[!-~]+$/.test(id) ? id : ignore(id, 'a list of node ids')))
  if (option !== 'profile') return text
  if (Object.hasOwn(PROFILES, text.toLowerCase())) return text.toLowerCase()
  const rule = `must be one of ${Object.keys(PROFILES).join(', ')}, not ${printValue(text)}`
  throw sourceError(variableSource(name), rule)
}

function parseSwitch(name: string, text: string): boolean {
  const value = switchOf(text)
  if (value !== undefined) return value
  throw sourceError(variableSource(name), `must be true or false, not ${printValue(text)}`)
}

function readSecret(env: Env, warn: Warn): SecretOptions | undefined {
  const [name, fileName] = SECRET_VARIABLES
  const path = textOf(env, fileName)
  if (textOf(env, name) === undefined) return path === undefined ? undefined : readSecretFile(path, warn)
  if (path !== undefined) throw sourceError(variableSource(name), `and ${fileName} are both set: remove one`)
  return readSecretVariable(name, env[name] ?? '', warn)
}
