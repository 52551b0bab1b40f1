import { thisMachine, type Machine } from '../../base/machine.ts'
import { interfaceAddresses, interfaceDetails } from '../../base/this-host.ts'
import { isRecord } from '../../base/validation.ts'
import type { JsonObject } from '../../core/json.ts'
import { hostOf } from './local-addresses.ts'

/** The field of the metadata which says that the address of an instance is on a bridge that only one machine reaches. */
export const BRIDGE_FIELD = 'containerBridge'

/** The value of that field: where the registrar runs. */
type Bridge = Machine & {
  /** The address of the bridge itself, if it is in the namespace of the registrar. */
  readonly gateway?: string
}

/** An instance, or the meta of its entry. */
export interface Addressed {
  readonly address?: string | undefined
  readonly metadata?: JsonObject
}

/** Describes a bridge of this machine. */
export function describeBridge(gateway: string): Bridge {
  return { ...thisMachine(), ...(interfaceAddresses().includes(gateway) && { gateway }) }
}

/**
 * Whether an instance is a container on a bridge of another machine. Lookups hide it then, so this is false in every doubtful
 * case. The addresses of the nodes cannot tell: a container has none in common with its host, and all hosts have 172.17.0.1.
 */
export function isOnForeignBridge({ metadata, address = '' }: Addressed): boolean {
  const bridge = metadata?.[BRIDGE_FIELD]
  if (!isRecord(bridge)) return false
  const here = thisMachine()
  const differs = (field: keyof Machine): boolean =>
    here[field] !== undefined && bridge[field] !== undefined && here[field] !== bridge[field]
  if (differs('kernel')) return true
  if (!differs('namespace')) return false
  // Usually this process is in another container of that machine. But hosts can share a kernel too, as with LXC or Docker in
  // Docker. That shows if the address would not leave this host: it has its own bridge with that gateway, or answers there itself.
  return interfaceDetails().some(
    (own) => own.address === bridge['gateway'] || (own.internal && own.address === hostOf(address)),
  )
}
