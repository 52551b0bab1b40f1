import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { NodeInfo } from '../../tracker/types.ts'
import type { NodeStatus } from '../../http/streams/status.ts'
import type { Examination } from '../../registry/operations/doctor/types.ts'
import type { Api } from '../data/api.ts'
import type { Service } from '../data/catalog.ts'
import type { Params, Route } from '../data/route.ts'
import type { PageState, Store } from '../data/store.ts'
import type { LeverSurvey } from './use-lever-survey.ts'
import type { Survey } from './use-survey.ts'

/** What every view can use. Views are shown only after the first data has arrived. */
export interface Page {
  readonly api: Api
  readonly store: Store
  readonly link: PageState['link']
  readonly status: NodeStatus
  readonly services: readonly Service[]
  readonly nodes: readonly NodeInfo[]
  readonly events: PageState['events']
  readonly levers: PageState['levers']
  /** The views of the cluster and of each node share it, so that a step between them does not ask all nodes. */
  readonly doctor: Survey<Examination>
  readonly leverSurvey: LeverSurvey
  /** Kept only in memory. '': the user has not entered it. */
  readonly adminToken: string
  readonly setAdminToken: (token: string) => void
  readonly route: Route
  /** Changes parameters of the address, without a new entry in the history of the browser. */
  readonly setParams: (changes: Params) => void
}

/** Gives the `Page` to the views. */
export const PageContext = createContext<Page | undefined>(undefined)

/** The `Page` of the component. Throws outside a view. */
export function usePage(): Page {
  const page = useContext(PageContext)
  if (page === undefined) throw new Error('usePage needs a PageContext')
  return page
}
