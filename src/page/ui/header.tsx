import type { VNode } from 'preact'
import { nodeLabel, number, sentence, timeOfDay, type Tone } from '../data/format.ts'
import { hrefOf } from '../data/route.ts'
import type { PageState } from '../data/store.ts'
import { Copy } from './parts.tsx'

/** The views in the order of their tabs. The keys 1 to 6 open them. */
export const TABS = ['Services', 'Nodes', 'Cluster', 'Levers', 'Events', 'Pubsubs'] as const

/** The tabs, and whether the page is up to date. `alerts`: by tab, the number of things that need attention. */
export function Header({
  state,
  view,
  alerts,
}: {
  readonly state: PageState
  readonly view: string
  readonly alerts: Readonly<Partial<Record<(typeof TABS)[number], number | undefined>>>
}): VNode {
  const node = state.status?.node
  const [tone, text] = freshnessOf(state)
  return (
    <header>
      <button type="button" class="skip" onClick={() => document.querySelector('h1')?.focus()}>
        Skip to the content
      </button>
      <p class="brand">
        <strong>rollcall</strong>{' '}
        {node && (
          <span>
            as seen by <bdi>{nodeLabel(node.id, node.name)}</bdi>
          </span>
        )}
      </p>
      <nav aria-label="Views">
        {TABS.map((tab, at) => {
          const count = alerts[tab] ?? 0
          return (
            <a
              href={hrefOf(tab.toLowerCase())}
              aria-current={view === tab.toLowerCase() ? 'page' : undefined}
              aria-keyshortcuts={String(at + 1)}
            >
              {tab}
              {count > 0 && (
                <span class="badge" title="Need attention">
                  {' '}
                  {number(count)}
                </span>
              )}
            </a>
          )
        })}
      </nav>
      <p class="freshness">
        <span id="status" class={`tag ${tone}`} role="status">
          {text}
        </span>
        <Copy what="the link to this view" />
      </p>
    </header>
  )
}

function freshnessOf({ link, isSynced }: PageState): readonly [Tone, string] {
  switch (link.kind) {
    case 'open':
      return isSynced ? ['good', 'Live'] : ['neutral', 'Loading']
    case 'connecting':
      return ['neutral', 'Connecting']
    case 'paused':
      return ['neutral', 'Paused']
    case 'unauthorized':
      return ['bad', 'A token is required']
    case 'lost':
      return ['bad', `Offline since ${timeOfDay(link.since)}`]
  }
}

/** Says why the data of the page may be out of date. */
export function Banners({ state: { link, problem, status } }: { readonly state: PageState }): VNode {
  return (
    <div id="banners" role="status">
      {link.kind === 'lost' && (
        <p class="banner bad">
          The node does not answer: {sentence(link.reason)} What you see may be out of date. The page keeps
          trying.
        </p>
      )}
      {link.kind === 'open' && problem !== '' && (
        <p class="banner bad">The page cannot read from the node: {problem}</p>
      )}
      {status?.isolated && (
        <p class="banner warn">
          This node is isolated: most other nodes are silent. Its data about them may be out of date.
        </p>
      )}
      {status?.frozen && (
        <p class="banner warn">
          This node is frozen: its lookups and this page show the services of an earlier moment.
        </p>
      )}
    </div>
  )
}
