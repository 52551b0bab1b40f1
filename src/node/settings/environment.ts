import { PROFILES, type Profile } from '../profiles.ts'
import { printValue } from '../../base/validation.ts'
import { readSecretFile, readSecretVariable, type SecretOptions } from './secrets.ts'
import { sourceError, variableSource, type Warn } from './text-file.ts'
import { splitIds, splitList, switchOf, unquote } from './values.ts'
import { SECRET_VARIABLES, VARIABLES, warnOfUnknownVariables, type Env } from './variable-names.ts'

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
  readonly allowAnyone?: boolean
  /** `createTracker` ignores it. */
  readonly administrators?: readonly string[]
  /** `createTracker` ignores it. */
  readonly safeRollouts?: boolean
}

/**
 * Returns the options that the environment variables `ROLLCALL_NAME`, `_ZONE`, `_CLUSTER`, `_LISTEN`, `_ADVERTISE`,
 * `_JOIN`, `_REQUIRE_SEED_MAJORITY`, `_SECRET`, `_SECRET_FILE`, `_ALLOW_ANYONE`, `_PROFILE`, `_IDENTITY_FILE`, `_STATE_FILE`,
 * `_ADMINISTRATORS` and `_SAFE_ROLLOUTS` set. Lists take commas. Reports an unknown `ROLLCALL_` variable with
 * `process.emitWarning`.
 *
 * Throws `ROLLCALL_INVALID_OPTION` or `ROLLCALL_CONFIG_FILE`. An empty secret is an error, because the cluster would be
 * open to everyone.
 *
 * @example
 * // Options before the variables are defaults. Options after them always count.
 * const registry = await createRegistry({ name: 'billing', ...optionsFromEnv() })
 */
export function optionsFromEnv(env: Readonly<Record<string, string | undefined>> = process.env): EnvOptions {
  return withVariables({}, env, (message) =>
    process.emitWarning(message, { code: 'ROLLCALL_INVALID_OPTION' }),
  )
}

/**
 * Adds the options of the variables to the given ones. The variable of a given option is not read, so a wrong value in it does
 * no harm. An undefined option counts as absent, except for `secret`, which the node then refuses. Throws as `optionsFromEnv`.
 *
 * @param hasOtherSecret - the caller has a secret of lower priority, so an empty variable opens nothing
 */
export function withVariables<Given extends object>(
  given: Given,
  env: Env,
  warn: Warn,
  hasOtherSecret = false,
): EnvOptions & Given {
  warnOfUnknownVariables(env, warn)
  const defined = Object.fromEntries(
    Object.entries(given).filter(([option, value]) => value !== undefined || option === 'secret'),
  )
  const options = Object.entries(VARIABLES).flatMap(([option, name]) => {
    const text = option in defined ? undefined : textOf(env, name)
    const value = text === undefined ? [] : parse(option, name, text)
    return Array.isArray(value) && value.length === 0 ? [] : [[option, value] as const]
  })
  const secret = 'secret' in defined ? undefined : readSecret(env, hasOtherSecret, warn)
  return { ...Object.fromEntries(options), ...secret, ...(defined as Given) }
}

const textOf = (env: Env, name: string): string | undefined => unquote(env[name] ?? '') || undefined

/** An empty list means that the option is absent. */
function parse(option: string, name: string, text: string): string | boolean | readonly string[] {
  const refuse = (value: string, rule: string): never => {
    throw sourceError(variableSource(name), `must be ${rule}, not ${printValue(value)}`)
  }
  switch (option) {
    case 'listen':
    case 'advertise':
    case 'join':
      return splitList(text)
    case 'name':
    case 'zone':
      return text.normalize('NFC')
    case 'requireSeedMajority':
    case 'safeRollouts':
    case 'allowAnyone':
      return switchOf(text) ?? refuse(text, 'true or false')
    case 'administrators':
      return splitIds(text).map((id) => (/^[!-~]+$/.test(id) ? id : refuse(id, 'a list of node ids')))
    case 'profile':
      return Object.hasOwn(PROFILES, text.toLowerCase())
        ? text.toLowerCase()
        : refuse(text, `one of ${Object.keys(PROFILES).join(', ')}`)
    default:
      return text
  }
}

function readSecret(env: Env, hasOtherSecret: boolean, warn: Warn): SecretOptions | undefined {
  const [name, fileName] = SECRET_VARIABLES
  const [text, path] = [textOf(env, name), textOf(env, fileName)]
  if (text !== undefined && path !== undefined)
    throw sourceError(variableSource(name), `and ${fileName} are both set: remove one`)
  if (text !== undefined) return readSecretVariable(name, env[name] ?? '', warn)
  if (path !== undefined) return readSecretFile(path, warn)
  const empty = SECRET_VARIABLES.find((each) => env[each] !== undefined)
  if (empty === undefined || hasOtherSecret) return undefined
  throw sourceError(variableSource(empty), 'is empty: set it, or remove it for a cluster without a secret')
}
