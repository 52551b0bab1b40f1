import { RollcallError, toError } from '../base/errors.ts'
import { getsSignals } from '../base/signals.ts'
import { StopListener } from '../base/stop-listener.ts'
import { systemClock } from '../base/time/system.ts'
import { sleep } from '../base/time/waits.ts'
import { checkOption, isRecord } from '../base/validation.ts'
import type { ConsoleOptions } from '../console/server/console.ts'
import type { CreateRegistryOptions } from '../create-options.ts'
import { createStoppableRegistry } from '../create.ts'
import { describeOpenCluster } from '../open-cluster.ts'
import type { Logger } from '../registry/api/types.ts'
import { checkShutdown, type ShutdownOptions, warnOfWorker } from '../registry/lifecycle/options.ts'
import { DRAIN_DEFAULTS } from '../registry/registration/drain.ts'
import type { Registry } from '../registry/registry.ts'
import { optionsFromEnv, SECRET_VARIABLES, VARIABLES, type Env } from '../settings/environment.ts'
import { internalsOf } from '../tracker/internals.ts'
import { ALONE_MS } from '../tracker/log/alone-warning.ts'
import { warn } from '../tracker/log/logger.ts'
import { patientLogger } from '../tracker/log/node-warnings.ts'
import { nodeName } from './node-name.ts'

/** The options of `createRegistry`, and some more. They win over the variables. An undefined option counts as absent. */
export interface StartRegistryOptions
  extends
    Omit<CreateRegistryOptions, 'logger'>,
    Pick<ShutdownOptions, 'graceMs' | 'settleMs' | 'until' | 'after'> {
  /** The variables to read, see `optionsFromEnv`. `false` reads none. Default: `process.env`. */
  readonly env?: Readonly<Record<string, string | undefined>> | false | undefined
  /** Receives the log. `false` logs nothing. Default: warnings and errors go to stderr. */
  readonly logger?: Logger | false | undefined
  /** The options of `openConsole`. `false` opens no console. Default: a console at the default path. */
  readonly console?: ConsoleOptions | boolean | undefined
  /** The signals that start `registry.shutdown`. With `false`, call it yourself. Default: SIGTERM and SIGINT. Under pm2, its message `shutdown` counts too. */
  readonly signals?: readonly NodeJS.Signals[] | false | undefined
}

const ignore = (): void => undefined
// oxlint-disable-next-line no-console -- Unlike `process.stderr`, it ignores a closed pipe.
const toStderr = (line: string): void => console.error('rollcall: %s', line)
const STDERR_LOGGER: Logger = { debug: ignore, info: ignore, warn: toStderr, error: toStderr }

/**
 * Starts a registry for a program that owns its process. Unlike `createRegistry`, it reads the variables `ROLLCALL_*`, sets
 * `safeRollouts`, logs warnings, opens the console, and shuts down at SIGTERM and SIGINT. The node gets a name such as
 * `billing-x7k2q@web-1`: the main script, five random characters, and the host.
 *
 * It resolves when the node listens, so listeners that you add at once hear of every instance. With `joinTimeoutMs` it
 * resolves later, so use `subscribe` then. The console opens a moment after the start. Where it cannot open, as on a
 * read-only disk, it warns and goes on.
 *
 * A signal during the start runs `after` and ends the process, without a result. If the program listens for that signal too,
 * or at the message of pm2, it resolves with a registry that is stopping.
 *
 * Rejects as `optionsFromEnv` throws, and as `createRegistry` rejects. Also rejects with `ROLLCALL_INVALID_OPTION` if other
 * hosts could join without `secret` or `allow`, unless `allowAnyone` is set.
 *
 * @example
 * const registry = await startRegistry({ join: '127.0.0.1:7400', after: () => database.end() })
 */
export async function startRegistry(options: StartRegistryOptions = {}): Promise<Registry> {
  checkOption(isRecord(options), 'options', options, 'must be an object')
  const {
    env = process.env,
    logger = STDERR_LOGGER,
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
    const all = nodeOptions(others, env, logger)
    const openConsole =
      consoleOptions === false
        ? undefined
        : await consoleOpener(consoleOptions === true ? {} : consoleOptions)

    // Nothing is awaited after this, so that the listeners which the program adds next miss no event.
    const registry = await createStoppableRegistry(all, stopRequested)
    // Otherwise a seed that is a little late would be dialled only after the node has warned that it is alone.
    internalsOf(registry.tracker).catchingUp.seedSearch.begin(ALONE_MS)
    if (listener?.isFatal === true) return await stopUnused(registry, listener, shutdown)
    if (listener !== undefined) registry.lifecycle.adopt(listener, shutdown)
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
  registry.lifecycle.adopt(listener, { after })
  await sleep(systemClock, DRAIN_DEFAULTS.graceMs)
  return registry
}

/** Throws as `optionsFromEnv`, and if other hosts could join the node unchecked. */
function nodeOptions(
  given: CreateRegistryOptions,
  env: Env | false,
  logger: Logger | false,
): CreateRegistryOptions {
  const all: CreateRegistryOptions = {
    name: nodeName(),
    safeRollouts: true,
    ...withVariables(given, env === false ? {} : env),
    logger: logger === false ? undefined : patientLogger(logger),
  }
  const open = describeOpenCluster(all)
  if (open !== undefined)
    throw new RollcallError('ROLLCALL_INVALID_OPTION', `This node would listen on ${open}`)
  return all
}

/** A variable whose option is given is not read, so a wrong value in it does no harm. */
function withVariables(options: CreateRegistryOptions, env: Env): CreateRegistryOptions {
  // `secret: undefined` must stay an error.
  const given = Object.fromEntries(
    Object.entries(options).filter(([option, value]) => value !== undefined || option === 'secret'),
  )
  const names = [
    ...Object.entries(VARIABLES).flatMap(([option, name]) => (option in given ? [] : name)),
    ...('secret' in given ? [] : SECRET_VARIABLES),
  ]
  return { ...optionsFromEnv(Object.fromEntries(names.map((name) => [name, env[name]]))), ...given }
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
