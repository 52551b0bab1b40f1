import { readOptions, readQueryString } from '../../http/requests/query-string.ts'
import { decodeParameter } from '../../http/routes/router.ts'
import { argumentError } from '../../base/validation.ts'
import { usesKey } from '../../registry/balance/balancer.ts'
import { FILTERS, LOOKUP, STALE } from '../../questions/parameters.ts'
import type { FilterOptions, LookupOptions } from '../../registry/api/lookups.ts'
import type { WatchOptions } from '../../registry/api/watches.ts'

/** The parts of a target such as `rollcall:///Billing?requirement=~>2.0&zone=north`. */
export interface GrpcTarget {
  readonly service: string
  readonly requirement: string | undefined
  /** Chooses the instance of a call. */
  readonly lookup: LookupOptions | undefined
  /** Chooses the instances to connect to. */
  readonly watch: WatchOptions | undefined
  readonly filters: FilterOptions | undefined
  /** For the balances `hash` and `owner`: the metadata of a call that has its key. */
  readonly keyHeader: string | undefined
}

/** The name of the service, still percent-encoded. */
export const encodedNameOf = (path: string): string => path.split('?', 1)[0] ?? ''

/** Reads the part after `rollcall:///`. The registry checks the values. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function readTarget(path: string): GrpcTarget {
  const name = encodedNameOf(path)
  const query = readQueryString(path.slice(name.length + 1), [
    'requirement',
    'keyHeader',
    ...Object.keys(LOOKUP),
  ])
  const keyHeader = query.get('keyHeader')
  const lookup: LookupOptions | undefined = readOptions(query, LOOKUP)
  if (usesKey(lookup?.balance) !== (keyHeader !== undefined || query.has('key')))
    throw argumentError(
      'The target',
      path,
      'balance=hash and balance=owner need keyHeader or key, which work with no other balance',
    )
  return {
    service: decodeParameter(name),
    requirement: query.get('requirement'),
    lookup,
    filters: readOptions(query, FILTERS),
    watch: readOptions(query, { ...FILTERS, ...STALE }),
    keyHeader,
  }
}
