import type { VNode } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { Api } from './data/api.ts'
import { servicesOf } from './data/catalog.ts'
import { isDoubt } from './data/node-health.ts'
import { hrefOf, type Route } from './data/route.ts'
import type { PageState, Store } from './data/store.ts'
import { Banners, Header } from './ui/header.tsx'
import { PageContext } from './ui/page-context.ts'
import { Empty, Panel, ViewTitle } from './ui/parts.tsx'
import { keepReadToken, readToken, TokenForm } from './ui/token-form.tsx'
import { useLeverSurvey } from './ui/use-lever-survey.ts'
import { useRoute } from './ui/use-route.ts'
import { useSurvey } from './ui/use-survey.ts'
import { ClusterView } from './views/cluster.tsx'
import { EventsView } from './views/events.tsx'
import { ReportedLeversBanner } from './views/lever-notes.tsx'
import { LeversView } from './views/levers.tsx'
import { NodeView } from './views/node.tsx'
import { NodesView } from './views/nodes.tsx'
import { PubSubsView } from './views/pubsubs.tsx'
import { ServiceView } from './views/service.tsx'
import { ServicesView } from './views/services.tsx'

/** The whole page. */
export function App({
  api,
  store,
  state,
}: {
  readonly api: Api
  readonly store: Store
  readonly state: PageState
}): VNode {
  const { link, status, instances, stale, nodes, levers, events } = state
  const [route, setParams] = useRoute()
  const [adminToken, setAdminToken] = useState('')
  const showsDoctor = route.view === 'cluster' || (route.view === 'nodes' && route.subject !== '')
  const doctor = useSurvey(() => api.examine(), state, showsDoctor)
  const leverSurvey = useLeverSurvey(api, state, route.view === 'levers')
  const unavailable = status?.unavailable.map(({ name }) => name) ?? []
  const services = useMemo(
    () => instances && nodes && servicesOf(instances, stale, nodes, unavailable, status?.frozen),
    [instances, stale, nodes, unavailable.join('\n'), status?.frozen],
  )
  const alerts = {
    Services: useMemo(() => services?.filter(({ health }) => health.tone === 'bad').length, [services]),
    Nodes: nodes?.filter(isDoubt).length,
    Levers: (status?.levers.length ?? 0) + leverSurvey.reported.length,
  }
  const onToken = (token: string): void => {
    keepReadToken(token)
    store.start()
  }
  return (
    <>
      <Header state={state} view={route.view} alerts={alerts} />
      <main class={link.kind === 'lost' ? 'offline' : undefined}>
        <Banners state={state} />
        {link.kind === 'unauthorized' ? (
          <>
            <ViewTitle title="Sign in" />
            <Panel title="This node shows its data only with a token">
              <TokenForm
                label="Read token"
                error={readToken() === undefined ? '' : 'The server rejected this token.'}
                takesFocus
                onToken={onToken}
              />
            </Panel>
          </>
        ) : status && services && nodes ? (
          <PageContext.Provider
            value={{
              api,
              store,
              link,
              status,
              services,
              nodes,
              events,
              levers,
              doctor,
              leverSurvey,
              adminToken,
              setAdminToken,
              route,
              setParams,
            }}
          >
            <ReportedLeversBanner />
            <View key={hrefOf(route.view, route.subject)} route={route} />
          </PageContext.Provider>
        ) : (
          <>
            <ViewTitle title="Loading" />
            <Empty>The page waits for the first data of the node.</Empty>
          </>
        )}
      </main>
      <footer>
        <kbd>1</kbd>–<kbd>6</kbd> views · <kbd>/</kbd> filter · <kbd>↑</kbd> <kbd>↓</kbd> rows ·{' '}
        <kbd>Enter</kbd> open
      </footer>
    </>
  )
}

function View({ route: { view, subject } }: { readonly route: Route }): VNode {
  if (view === 'services') return subject === '' ? <ServicesView /> : <ServiceView name={subject} />
  if (view === 'nodes') return subject === '' ? <NodesView /> : <NodeView id={subject} />
  if (view === 'cluster') return <ClusterView />
  if (view === 'levers') return <LeversView />
  if (view === 'events') return <EventsView />
  if (view === 'pubsubs') return <PubSubsView name={subject} />
  return (
    <>
      <ViewTitle title="Not found" />
      <Empty>
        The page has no view at this address. <a href={hrefOf('services')}>Show the services</a>.
      </Empty>
    </>
  )
}
