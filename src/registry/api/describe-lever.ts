import type { ViewedLever } from '../../tracker/views/types.ts'
import type { Instance } from './types.ts'
import type { Lever, LeverMark, LeverSpec } from './levers.ts'

/** What a lever does, in words: `version 2.1.0 gets 10 % of Billing`. */
export function describeLever(spec: LeverSpec): string {
  switch (spec.kind) {
    case 'freeze':
      return 'lookups keep their present state'
    case 'ignore-probe':
      return `${spec.service} ignores ${spec.probe === undefined ? 'all its probes' : `its probe ${spec.probe}`}`
    case 'out-of-service': {
      const { service, version, instance, node } = spec
      const what = [service, version, instance && `instance ${instance}`].filter((part) => part !== undefined)
      return `${what.join(' ') || 'everything'}${node === undefined ? '' : ` on ${node}`} is out of service`
    }
    case 'add-instance':
      return `${spec.service} ${spec.version} has an instance at ${spec.address}`
    case 'shift': {
      const target = spec.version === undefined ? `zone ${spec.zone ?? ''}` : `version ${spec.version}`
      return `${target} gets ${spec.percent} % of ${spec.service ?? 'every service'}`
    }
    case 'limit-removal':
      return `${spec.service} loses at most ${Number((spec.maxShare * 100).toFixed(4))} % in ${spec.windowMs / 1_000} s`
  }
}

/** What other nodes learn of a lever. */
export function viewOfLever(lever: Lever): ViewedLever {
  const { id, reason, leftMs } = lever
  return { id, effect: describeLever(lever), reason, leftMs }
}

/** Where `registry.services` finds the instances that a lever can act on. Undefined: it needs none. */
export const filterOf = (lever: Lever): { name: string | undefined; node: string | undefined } | undefined =>
  lever.kind === 'freeze' || lever.kind === 'add-instance'
    ? undefined
    : { name: lever.service, node: lever.kind === 'out-of-service' ? lever.node : undefined }

/** Whether a lever matches none of the instances of its filter. `limit-removal` marks only those that it holds back. */
export const isIdle = ({ id, kind }: Lever, instances: readonly Instance[]): boolean =>
  !instances.some(({ levers = [] }) => kind === 'limit-removal' || levers.some((mark) => mark.id === id))

/** One sentence for each lever that acts on an instance, to append to an explanation. '' without levers. */
export const describeLevers = ({ levers = [] }: Pick<Instance, 'levers'>): string =>
  levers.map((mark) => `. The lever ${mark.id} ${effectOf(mark)} (${mark.reason})`).join('')

function effectOf({ kind, shift }: LeverMark): string {
  return shift === undefined
    ? (EFFECTS[kind] ?? kind)
    : `gives its ${shift.of} ${shift.percent} % of the lookups`
}

const EFFECTS: Partial<Record<LeverMark['kind'], string>> = {
  freeze: 'has frozen this state',
  'ignore-probe': 'ignores failing probes',
  'out-of-service': 'overrides its state',
  'add-instance': 'has added it',
  'limit-removal': 'keeps it in rotation, though its owner says unready',
}
