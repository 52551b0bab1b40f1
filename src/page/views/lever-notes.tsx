import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { Lever } from '../../registry/api/levers.ts'
import type { InstanceRow } from '../data/catalog.ts'
import { nodeLabel, sentence } from '../data/format.ts'
import {
  describeLever,
  idleWarningOf,
  textOf,
  unknownNameWarningOf,
  type LeverData,
} from '../data/lever-kinds.ts'
import { hrefOf } from '../data/route.ts'
import { usePage } from '../ui/page-context.ts'

/** The kind and the target of a lever. */
export function Description({ lever }: { readonly lever: LeverData }): VNode {
  const { services, nodes } = usePage()
  return <bdi>{useMemo(() => describeLever(lever, { services, nodes }), [lever, services, nodes])}</bdi>
}

/** See `idleWarningOf`. It follows the cluster. */
export function useIdleWarning(lever: LeverData): string | undefined {
  const { services, nodes } = usePage()
  return useMemo(() => idleWarningOf(lever, { services, nodes }), [lever, services, nodes])
}

/** See `unknownNameWarningOf`. It follows the cluster. */
export function UnknownName({ lever }: { readonly lever: LeverData }): VNode | undefined {
  const { services, nodes } = usePage()
  const warning = useMemo(() => unknownNameWarningOf(lever, { services, nodes }), [lever, services, nodes])
  return warning === undefined ? undefined : <p class="banner warn">{warning}</p>
}

/** Says which levers name a service, or act on its instances. */
export function LeverNotes({
  service,
  rows,
}: {
  readonly service: string
  readonly rows: readonly InstanceRow[]
}): VNode {
  const acting = useMemo(
    () => new Set(rows.flatMap(({ instance }) => instance.levers?.map(({ id }) => id) ?? [])),
    [rows],
  )
  const { levers = [] } = usePage()
  return (
    <>
      {levers
        .filter((lever) => acting.has(lever.id) || textOf(lever, 'service') === service)
        .map((lever) => (
          <LeverNote key={lever.id} lever={lever} />
        ))}
    </>
  )
}

function LeverNote({ lever }: { readonly lever: Lever }): VNode {
  const warning = useIdleWarning(lever)
  return (
    <p class="banner warn">
      <a href={hrefOf('levers')}>{warning === undefined ? 'A lever is in force' : 'A lever has no effect'}</a>
      . <Description lever={lever} />. Reason: <bdi>{sentence(lever.reason)}</bdi> {warning}
    </p>
  )
}

/** Names the levers that ended with the node that pulled them, until they would have expired or the user dismisses them. */
export function AbandonedLevers({ levers }: { readonly levers: readonly Lever[] }): VNode | undefined {
  const { store, status } = usePage()
  const missed = levers.filter(({ until }) => until > status.at)
  if (missed.length === 0) return undefined
  const dismiss = (): void => {
    document.querySelector('h1')?.focus()
    store.forgetAbandoned()
  }
  return (
    <div class="banner warn abandoned" role="alert">
      <p>
        These levers ended early, because the node that pulled them has closed or restarted. Pull them again
        if you still need them.
      </p>
      <button type="button" onClick={dismiss}>
        Dismiss
      </button>
      <ul>
        {missed.map((lever) => (
          <li key={lever.id}>
            <Description lever={lever} />. Pulled by <bdi>{nodeLabel(lever.by.id, lever.by.name)}</bdi>.
            Reason: <bdi>{sentence(lever.reason)}</bdi>
          </li>
        ))}
      </ul>
    </div>
  )
}
