// The command and the status page share this file, so it imports only types.
import type { NodeId } from '../../core/frame.ts'
import type { ExaminedNode, Survey } from '../../tracker/views/types.ts'

/** The `timeoutMs` of an examination for `obedienceOf`. It is too short to ask twice, so a node that hangs delays it little. */
export const OBEDIENCE_SURVEY_MS = 1_800

/** How the nodes treat the levers of one author. Dead nodes, and trackers without a registry, do not count. */
export interface Obedience {
  readonly total: number
  /** Number of nodes that do not list the author in their option `administrators`. */
  readonly ignoring: number
  /** Number of nodes that did not say whether they obey. */
  readonly unknown: number
  /** The same for people, with the names of those nodes. It has no full stop at its end. */
  readonly text: string
}

const namesOf = (nodes: readonly Pick<ExaminedNode, 'id' | 'name'>[]): string =>
  nodes.map(({ id, name }) => name || id).join(', ')

/** Which nodes obey the levers that `author` pulls for the cluster. */
export function obedienceOf({ views, unanswered }: Survey, author: NodeId): Obedience {
  const digestOfAuthor = views.find(({ id }) => id === author)?.options.administrators
  // A node whose list is too long for its view sends only a digest. An author lists itself, so an equal digest means yes.
  const obeys = ({ administrators, options }: ExaminedNode): boolean | undefined => {
    if (administrators) return administrators.includes(author)
    if (options.administrators === null) return false
    return options.administrators === digestOfAuthor || undefined
  }
  const registries = views.filter(({ administrators }) => administrators !== null)
  const those = (verdict?: boolean): ExaminedNode[] => registries.filter((view) => obeys(view) === verdict)
  const [obeying, ignoring] = [those(true), those(false)]
  const unknown = [...those(), ...unanswered.filter(({ reason }) => reason !== 'dead')]
  const total = obeying.length + ignoring.length + unknown.length
  let text = `${obeying.length} of ${total} nodes obey the lever`
  if (ignoring.length > 0)
    text += `. These ignore it, because their option administrators lacks ${author}: ${namesOf(ignoring)}`
  if (unknown.length > 0) text += `. These did not say whether they do: ${namesOf(unknown)}`
  return { total, ignoring: ignoring.length, unknown: unknown.length, text }
}
