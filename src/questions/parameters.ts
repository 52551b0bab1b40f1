import { oneOf, type Schema } from '../base/json-schema.ts'
import { BALANCES } from '../registry/api/lookups.ts'

/** An argument or an option of a question. */
export interface Parameter {
  /** Describes it in the OpenAPI document. Without this, the route lacks it. */
  readonly text?: string
  /** Default: a text. */
  readonly schema?: Schema
  /** Its name in a URL, if that differs. */
  readonly inUrl?: string
  /** Without this, the command lacks the option. `kind` says how to read the value. */
  readonly flag?: readonly [usage: string, help: string, kind?: 'ms' | 'count' | 'moment' | 'repeated']
}

export type Parameters = Readonly<Record<string, Parameter>>

export const SERVICE = {
  name: { text: 'Name of a service.', schema: { type: 'string', minLength: 1 } },
  requirement: {
    inUrl: 'version',
    text: 'Version requirement, in the syntax of Elixir or npm. A bare version matches its whole major version. Default: any version.',
  },
} as const satisfies Parameters

export const FILTERS = {
  node: { text: 'Returns only instances on this node. An id or a name.' },
  function: {
    text: 'Returns only instances that offer this function, as name/arity.',
    flag: ['--function <name/arity>', 'only instances that offer this function'],
  },
  state: {
    text: 'Returns only instances in this state. Default: ready.',
    schema: oneOf('starting', 'ready', 'unready', 'draining', 'any'),
    flag: ['--state <state>', 'only in this state, or "any". Default: ready'],
  },
  capability: {
    text: 'Returns only instances whose capability of this name is ready.',
    flag: ['--capability <name>', 'only instances with this capability ready'],
  },
  metadata: {
    text: 'Returns only instances whose metadata has these values. JSON, such as {"region":"eu","tier":["gold","silver"]}.',
  },
  prerelease: {
    text: 'Whether a requirement without a pre-release also matches pre-releases. Default: exclude for an npm range other than *, and otherwise include.',
    schema: oneOf('include', 'exclude'),
  },
} as const satisfies Parameters

export const STALE: Parameters = {
  stale: {
    text: 'What to return when no instance matches: nothing (fail-closed), or the instances that matched last (keep-last).',
    schema: oneOf('fail-closed', 'keep-last'),
  },
  maxStaleMs: {
    text: 'With keep-last: how long an instance may be returned after it last matched, in ms.',
    schema: { type: 'number', minimum: 1 },
  },
}

export const LOOKUP: Parameters = {
  ...FILTERS,
  versions: {
    text: 'Which of the matching versions get calls. Default: all for the balances hash and owner without minShare, else highest.',
    schema: oneOf('highest', 'all'),
    flag: ['--versions <policy>', '"highest" or "all" of the matching versions'],
  },
  minShare: {
    text: 'Share of the weight of the matching instances that the highest version needs to get all lookups. Default: 0, or 0.5 if safeRollouts is true.',
    schema: { type: 'number', minimum: 0 },
  },
  zone: { text: 'Prefers instances in this zone.', flag: ['--zone <zone>', 'prefer instances in this zone'] },
  minZoneInstances: {
    text: 'Number of instances that the zone must have before other zones are excluded. Default: 1.',
    schema: { type: 'integer', minimum: 1 },
  },
  balance: {
    text: 'How to choose between several instances. Default: weighted.',
    schema: oneOf(...BALANCES),
    flag: ['--balance <balance>', 'such as "hash" or "owner". Default: weighted'],
  },
  key: {
    text: 'With balance=hash or balance=owner: chooses the instance.',
    flag: ['--key <key>', 'for hash or owner: show where this key goes'],
  },
  ...STALE,
}
