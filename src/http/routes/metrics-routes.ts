import { RollcallError } from '../../base/errors.ts'
import { warnOfError } from '../../base/masked-error.ts'
import type { MetricsSource } from '../options.ts'
import { HttpError } from '../responses/problem.ts'
import type { Handlers, Route } from './route.ts'

/** Metrics for Prometheus. Without a source there is no route. */
export function metricsHandlers(sources: readonly MetricsSource[]): Handlers {
  const last = sources.at(-1)
  if (last === undefined) return {}
  const handle: Route['handle'] = async ({ request }) => {
    const accepted = (request.headers.accept ?? '')
      .split(',')
      .filter((range) => !REFUSED.test(range))
      .map(mediaTypeOf)
    const source = sources.find(({ contentType }) => accepted.includes(mediaTypeOf(contentType))) ?? last
    return { status: 200, text: await readMetrics(source), type: source.contentType }
  }
  return { metrics: handle }
}

/** An item of the header `Accept` with the weight 0. */
const REFUSED = /;\s*q=0(?:\.0*)?\s*(?:;|$)/i

const mediaTypeOf = (text: string): string => text.replace(/;.*/s, '').trim().toLowerCase()

/** The program adds metrics of its own. If one of them fails, that must not end the process. */
async function readMetrics(source: MetricsSource): Promise<string> {
  try {
    return await source.metrics()
  } catch (error) {
    if (error instanceof RollcallError) throw error
    warnOfError(error)
    throw new HttpError(
      'ROLLCALL_HTTP_METRICS',
      500,
      'A metric cannot be read: see the warning of this process',
    )
  }
}
