import { editDistance } from '../../base/edit-distance.ts'
import type { Warn } from './text-file.ts'

export type Env = Readonly<Record<string, string | undefined>>

/** The variable of each option of a node. */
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
  allowAnyone: 'ROLLCALL_ALLOW_ANYONE',
} as const

export const SECRET_VARIABLES = ['ROLLCALL_SECRET', 'ROLLCALL_SECRET_FILE'] as const

/** Programs and commands often share one environment, so each knows the variables of the others. */
const KNOWN: readonly string[] = [
  ...Object.values(VARIABLES),
  ...SECRET_VARIABLES,
  'ROLLCALL_OBSERVE_MS',
  'ROLLCALL_URL',
  'ROLLCALL_TOKEN',
  'ROLLCALL_READ_TOKEN',
  'ROLLCALL_ADMIN_TOKEN',
]

/**
 * Kubernetes adds these for each Service whose name begins with rollcall. Its `ROLLCALL_PORT` is `tcp://10.96.0.12:7400`.
 * With a plain number, that variable is a mistake of the user.
 */
const isOfKubernetes = (name: string, value: string): boolean =>
  /_SERVICE_(?:HOST|PORT(?:_\w+)?)$|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_PROTO|_PORT|_ADDR)?$/.test(name) ||
  (name.endsWith('_PORT') && /^(?:tcp|udp|sctp):\/\//.test(value))

/** The names that have had their warning. A program may read its environment several times. */
const reported = new WeakMap<Env, Set<string>>()

/** Warns once of each `ROLLCALL_` variable that nothing reads. `ROLLCALL_TEST_` is free for tests. */
export function warnOfUnknownVariables(env: Env, warn: Warn): void {
  const names = reported.getOrInsert(env, new Set())
  for (const [name, value] of Object.entries(env)) {
    const upper = name.toUpperCase()
    if (value === undefined || !/^ROLLCALL_(?!TEST_)/.test(upper) || names.has(name)) continue
    // On Windows, `env.ROLLCALL_JOIN` also finds `rollcall_join`, so that name is in use. On other systems it is not,
    // and gets the warning.
    if ((KNOWN.includes(upper) && env[upper] !== undefined) || isOfKubernetes(name, value)) continue
    names.add(name)
    // With the line `ROLLCALL_SECRET: abc=` in an env file, the secret becomes a part of the name. So only the start of
    // the name is shown.
    const shown = name.replace(/[^\w-].*/s, '…')
    warn(`The variable ${shown} is unknown, and has no effect. The nearest known name is ${nearestTo(shown)}`)
  }
}

function nearestTo(text: string): string {
  const distance = (name: string): number => editDistance(text.toUpperCase(), name)
  return KNOWN.reduce((nearest, name) => (distance(name) < distance(nearest) ? name : nearest))
}
