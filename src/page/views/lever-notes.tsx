import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { Lever } from '../../registry/api/levers.ts'
import { obedienceOf } from '../../registry/api/obedience.ts'
import type { ExaminedNode } from '../../registry/operations/doctor/types.ts'
import type { InstanceRow } from '../data/catalog.ts'
import { counted, sentence } from '../data/format.ts'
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

/** Says which nodes obey the levers of an author. `lever`: the id of the one that is meant, if it is pulled already. */
export function Obeying({ author, lever }: { readonly author: string; readonly lever?: string }): VNode {
  const { value, error, doubt } = usePage().leverSurvey
  if (error !== undefined)
    return <p class="banner warn">It is not known which nodes obey the lever: {sentence(error)}</p>
  if (value === undefined || doubt === 'old') return <p class="soft">Asking which nodes obey the lever…</p>
  const { ignoring, unknown, text } = obedienceOf(value, author)
  const [own, ofAuthor] = [value.by.id, author].map((node) => value.views.find(({ id }) => id === node))
  const hasLever = (view: ExaminedNode | undefined): boolean | undefined =>
    view?.clusterLevers?.some(({ id }) => id === lever)
  // The view of this node shows that the survey is not older than the lever.
  const isForgotten = hasLever(own) && hasLever(ofAuthor) === false && ofAuthor?.omitted.levers === 0
  // A node gets a lever only from its author. So if that cannot give it, a list of administrators proves nothing.
  if (ofAuthor === undefined || isForgotten)
    return (
      <p class="banner warn">
        Its administrator {isForgotten ? 'no longer has it, as after a restart' : 'does not answer'}. Nodes
        that have started since then do not have the lever.
        {ignoring > 0 && <bdi> At most {sentence(text)}</bdi>}
      </p>
    )
  return (
    <p class={ignoring > 0 ? 'banner bad' : unknown > 0 ? 'banner warn' : 'soft'}>
      <bdi>{sentence(text)}</bdi>
    </p>
  )
}

/** Says in every view that other nodes obey levers which the node of the page lacks, or that they may. */
export function ReportedLeversBanner(): VNode | undefined {
  const { reported, isUnsure } = usePage().leverSurvey
  if (reported.length === 0 && !isUnsure) return undefined
  return (
    <p class="banner warn" role="status">
      {reported.length > 0
        ? `Other nodes still obey ${counted(reported.length, 'lever')} that this node does not have.`
        : 'This node has restarted. Other nodes may still obey the levers that it had.'}{' '}
      <a href={hrefOf('levers')}>Show the levers</a>.
    </p>
  )
}
