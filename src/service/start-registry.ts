import { toError } from '../base/errors.ts'
import { getsSignals } from '../base/stop/signals.ts'
import { StopListener } from '../base/stop/stop-listener.ts'
import { systemClock } from '../base/time/system.ts'
import { sleep } from '../base/time/waits.ts'
import { checkOption, isRecord } from '../base/validation.ts'
import type { ConsoleOptions } from '../console/server/console.ts'
import type { CreateRegistryOptions } from '../node/create-options.ts'
import { createStoppableRegistry, type AnyTopics } from '../node/create.ts'
import { CLEAN_UP_MS } from '../registry/lifecycle/lifecycle.ts'
import { checkShutdown, type ShutdownOptions, warnOfWorker } from '../registry/lifecycle/options.ts'
import type { Registry } from '../registry/registry.ts'
import { withVariables } from '../node/settings/environment.ts'
import { resolveLogger, warn, writeLine } from '../tracker/log/logger.ts'
import { nodeName } from './node-name.ts'

/** The options of `createRegistry`, and some more. They win over the variables. An undefined option counts as absent. */
export interface StartRegistryOptions
  extends CreateRegistryOptions, Pick<ShutdownOptions, 'graceMs' | 'settleMs' | 'until' | 'after'> {
  /** The variables to read, see `optionsFromEnv`. `false` reads none. Default: `process.env`. */
  readonly env?: Readonly<Record<string, string | undefined>> | false | undefined
  /** The options of `openConsole`. `false` opens no console. Default: a console at the default path. */
  readonly console?: ConsoleOptions | boolean | undefined
  /** The signals that start `registry.shutdown`. With `false`, call it yourself. Default: SIGTERM and SIGINT. Under pm2, its message `shutdown` counts too. */
  readonly signals?: readonly NodeJS.Signals[] | false | undefined
}

const ignore = (): void => undefined

/**
 * Starts a registry for a program that owns its process. Unlike `createRegistry`, it reads the variables `ROLLCALL_*`,
 * opens the console, and shuts down at SIGTERM and SIGINT. The node gets a name such as `billing-x7k2q@web-1`: the main script,
 * five random characters, and the host.
 *
 * It resolves when the node listens, so listeners that you add at once hear of every instance. With `joinTimeoutMs` it
 * resolves later, so use `subscribe` then. The console opens a moment after the start. Where it cannot open, as on a
 * read-only disk, it warns and goes on.
 *
 * A signal during the start runs `after` and ends the process, without a result. If the program listens for that signal too,
 * or at the message of pm2, it resolves with a registry that is stopping.
 *
 * Rejects as `optionsFromEnv` throws, and as `createRegistry` rejects.
 *
 * @typeParam Topics - the type of the metas of each topic. See `Tracker`
 * @example
 * const registry = await startRegistry({ join: '127.0.0.1:7400', after: () => database.end() })
 */
export async function startRegistry<Topics = AnyTopics>(
  options: StartRegistryOptions = {},
): Promise<Registry<Topics>> {
  checkOption(isRecord(options), 'options', options, 'must be an object')
  const {
    env = process.env,
    console: consoleOptions = true,
    signals = ['SIGTERM', 'SIGINT'],
    graceMs,
    settleMs,
    until,
    after,
    ...others
  } = options
  checkOption(env === false || isRecord(env), 'env', env, 'must be an object or false')
  const shutdown = { graceMs, settleMs, until, after }
  for (const [option, value] of Object.entries(shutdown)) {
    const rule = 'must be passed to your own call of registry.shutdown if signals is false'
    checkOption(signals !== false || value === undefined, option, value, rule)
  }
  if (signals !== false) checkShutdown({ signals, ...shutdown })
  if (signals !== false && options.signals !== undefined && !getsSignals) warnOfWorker(signals)
  const listener = signals === false ? undefined : new StopListener(signals, true)
  const stopRequested = new Promise<void>((resolve) =>
    listener?.onRequest(() => {
      if (listener.isFatal) resolve()
    }),
  )
  try {
    const logger = resolveLogger(options.logger)
    const given = withVariables(others, env === false ? {} : env, (line) => writeLine(logger, 'warn', line))
    const all = { name: nodeName(), ...given }
    const openConsole =
      consoleOptions === false
        ? undefined
        : await consoleOpener(consoleOptions === true ? {} : consoleOptions)

    // Nothing is awaited after this, so that the listeners which the program adds next miss no event.
    const registry = await createStoppableRegistry(all, stopRequested)
    if (listener?.isFatal === true) return await stopUnused(registry, listener, shutdown)
    if (listener !== undefined) registry.internals.stopRequests.adopt(listener, shutdown)
    openConsole?.(registry)
    return registry
  } catch (error) {
    listener?.finish()
    throw error
  }
}

/**
 * The program must not go on with a node that is about to close, and may not have joined. So it does not get the registry before
 * the signal has ended the process. The wait has a limit, because `after` may wait for the code that awaits the start.
 */
async function stopUnused(
  registry: Registry,
  listener: StopListener,
  { after }: ShutdownOptions,
): Promise<Registry> {
  // No work was accepted, so there is nothing for `until` to wait for.
  registry.internals.stopRequests.adopt(listener, { after })
  await sleep(systemClock, CLEAN_UP_MS)
  return registry
}

/** Consoles open in turn, because that of a registry which has closed at once may still hold the path. */
let lastConsole: Promise<void> = Promise.resolve()

/** Returns a function that opens the console in the background, or warns. Rejects for wrong options. */
async function consoleOpener(options: ConsoleOptions): Promise<(registry: Registry) => void> {
  const { checkConsoleOptions, openConsole } = await import('../console/server/console.ts')
  checkConsoleOptions(options)
  return (registry) => {
    lastConsole = lastConsole
      .then(() => openConsole(registry, options))
      .then(ignore, (error: unknown) => {
        if (registry.closed) return
        const cure = 'Set the option console to { path } or to false'
        warn(registry.tracker, `This process runs without a console (${toError(error).message}). ${cure}`)
      })
  }
}
