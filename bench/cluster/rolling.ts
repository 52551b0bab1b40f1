import { rollingRestarts } from '../../test/processes/rolling.ts'
import type { Row } from './report.ts'

const ROUNDS = 10

/** Counts failed requests while three HTTP servers behind a load balancer restart two at a time. */
export async function rolling(): Promise<Row[]> {
  const { requests, failures, restarts } = await rollingRestarts(ROUNDS)
  for (const failure of failures) console.log(failure)
  return [
    {
      what: `failed requests during ${restarts} restarts of three servers`,
      figure: `${failures.length} of ${requests}`,
      budget: '0',
      isMet: failures.length === 0,
    },
  ]
}
