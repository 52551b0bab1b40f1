// The words for a member of a pubsub that the terminal and the status page share.

/** Said of a pubsub that is not `complete`. */
export const PARTIAL_SUMS = 'Not every sender told all its figures, so more may wait or have been dropped.'

/** `3 by socket, 1 by stream` */
export function waysOf({ sockets, streams }: Readonly<Record<'sockets' | 'streams', number | null>>): string {
  if (sockets === null || streams === null) return '?'
  const ways = [sockets > 0 && `${sockets} by socket`, streams > 0 && `${streams} by stream`]
  return ways.filter(Boolean).join(', ') || 'none'
}

/** '' for an ordinary member that is well. */
export function noteOn(member: {
  readonly behind: boolean
  readonly publishOnly: boolean
  readonly subscribedOnly: boolean
  readonly unknown: string | null
}): string {
  const { behind, publishOnly, subscribedOnly, unknown } = member
  const notes = [
    behind && 'behind',
    publishOnly && 'only publishes',
    subscribedOnly && 'only subscribed topics',
    unknown && `figures unknown: ${unknown}`,
  ]
  return notes.filter(Boolean).join(', ')
}
