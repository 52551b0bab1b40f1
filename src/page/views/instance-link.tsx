import type { VNode } from 'preact'
import { shortIdOf } from '../data/describe-instance.ts'
import { hrefOf } from '../data/route.ts'
import { Link } from '../ui/parts.tsx'

/** Says which instance a line of the history is about, because one node can have many of a service. It opens its panel. */
export const InstanceLink = ({
  service,
  id,
  address,
}: {
  readonly service: string
  readonly id: string
  readonly address: string | undefined
}): VNode => (
  <span class="soft">
    {' ('}
    <Link href={hrefOf('services', service, { instance: id })}>
      {`instance ${shortIdOf(id)}${address === undefined ? '' : ` at ${address}`}`}
    </Link>
    )
  </span>
)
