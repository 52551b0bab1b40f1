import { useEffect, useState } from 'preact/hooks'
import type { Lever } from '../../registry/api/levers.ts'
import type { NodeStatus } from '../../http/streams/status.ts'
import type { Api } from '../data/api.ts'
import { useRead, type Reading } from './use-read.ts'

/** The levers in force, and a function that reads them again. So does each status of the node that lists other levers. */
export function useLevers(
  api: Api,
  status: NodeStatus | undefined,
): readonly [levers: Reading<readonly Lever[]>, refresh: () => void] {
  const [revision, setRevision] = useState(0)
  const levers = useRead(() => api.levers(), { key: status?.node.id, revision })
  const refresh = (): void => setRevision((last) => last + 1)
  useEffect(() => {
    if (levers.value?.map(({ id }) => id).join() !== status?.levers.join()) refresh()
  }, [status])
  return [levers, refresh]
}
