import type { Dispatcher } from 'undici'
import { undici } from './undici-api.ts'

/** Whether the `fetch` of Node uses `HTTP_PROXY`. The last flag counts, and otherwise the variable. */
function usesEnvProxy(): boolean {
  const { NODE_OPTIONS = '', NODE_USE_ENV_PROXY } = process.env
  const flags = [...NODE_OPTIONS.split(' '), ...process.execArgv]
  const last = flags.findLast((flag) => /^--(?:no[-_])?use[-_]env[-_]proxy$/.test(flag))
  return last === undefined ? NODE_USE_ENV_PROXY === '1' : last.startsWith('--use')
}

/** For hosts that are no service. It uses the proxy of the environment if the `fetch` of Node does. */
export const agentForHosts = (): Dispatcher =>
  usesEnvProxy() ? new (undici().EnvHttpProxyAgent)() : new (undici().Agent)()
