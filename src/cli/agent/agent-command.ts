import { InvalidArgumentError, Option, type Command } from 'commander'
import type { AgentFlags } from './agent-config.ts'
import { isLogLevel, LOG_LEVELS } from './agent-log.ts'
import type { LogLevel } from './agent-log.ts'
import type { DefineCommand } from '../commands.ts'
import { eachId, eachItem, readMs } from '../flags.ts'

type Options = Readonly<Record<string, unknown>>

/** Flags that are passed to `createRegistry` under the same name. */
const REGISTRY_FLAGS = [
  'name',
  'cluster',
  'zone',
  'profile',
  'listen',
  'advertise',
  'join',
  'identityFile',
  'stateFile',
  'allowAnyone',
] as const

interface Flags
  extends
    Options,
    Pick<
      AgentFlags,
      'config' | 'secretFile' | 'tokenFile' | 'readTokenFile' | 'adminTokenFile' | 'console' | 'logLevel'
    > {
  readonly administrator?: readonly string[]
  readonly httpHost?: string
  readonly httpPort?: number
  readonly page: boolean
}

/** Adds the commands that run a standalone node: `agent`, and the two that add a role to it. */
export function addAgents(define: DefineCommand, run: (flags: AgentFlags) => Promise<void>): void {
  const agent = define('agent', 'run a node with an HTTP API, until SIGTERM', UNLISTED)
  addNodeFlags(agent, run, () => undefined)

  const proxy = define('proxy', 'run a node with a reverse proxy', 'SIGHUP reads the routes again.', AS_AGENT)
    .option('--routes <file>', 'JSON file with a list of routes; see docs/proxy.md')
    .option('--host <host>', 'host of the proxy. Default 127.0.0.1')
    .option('--port <port>', 'port of the proxy. Default 8080. 0: any free port', readPort)
    .option('--grace-ms <ms>', 'longest wait for requests in a stop. Default 7,000 to 25,000', readMs)
  addRole(proxy, run, ({ routes, host, port, graceMs }) => ({
    name: 'proxy',
    options: { routes, host, port, graceMs },
  }))

  const docker = define('docker', 'run a node that registers containers', AS_AGENT)
    .option('--engine <address>', 'Docker or Podman. Default: $DOCKER_HOST')
    .option('--network <name>', 'preferred network of the containers')
    .option('--published-host <host>', 'address of this machine, for published ports')
  addRole(docker, run, ({ engine, network, publishedHost }) => ({
    name: 'docker',
    options: { engine, network, publishedHost },
  }))
}

const UNLISTED = 'Also: --administrator <id> (repeatable), --admin-token-file <file>, --no-page.'
const AS_AGENT = 'It also takes all options of rollcall agent. The HTTP API needs --http-port.'

type Run = Parameters<typeof addAgents>[1]
type RoleOf = (options: Options) => AgentFlags['role']

/** The help lists only the flags of the role. */
function addRole(command: Command, run: Run, roleOf: RoleOf): void {
  const own = command.options.length
  addNodeFlags(command, run, roleOf)
  for (const option of command.options.slice(own)) option.hideHelp()
}

function addNodeFlags(command: Command, run: Run, roleOf: RoleOf): void {
  command
    .option('--config <file>', 'JSON file with options; see docs/command.md')
    .option('--name <name>', 'name of the node, for people')
    .option('--cluster <name>', 'name of the cluster. Default rollcall')
    .option('--zone <zone>', 'zone of the node')
    .option('--profile <profile>', 'timing preset: default, local, lan or wan')
    .option('--listen <address>', 'listen address. Default 127.0.0.1 and any free port', eachItem)
    .option('--advertise <address>', 'address for other nodes, if it is a different one', eachItem)
    .option('--join <address>', 'address of a node in the cluster; repeatable', eachItem)
    .option('--identity-file <file>', 'keeps the node id across restarts')
    .option('--state-file <file>', 'keeps the addresses of other nodes across restarts')
    .option('--secret-file <file>', 'file with the secret of the cluster, or one per line')
    .option('--allow-anyone', 'beyond loopback, need no secret and no read token')
    .option('--http-host <host>', 'HTTP host. Default 127.0.0.1')
    .option('--http-port <port>', 'HTTP port. Default 7780. 0: any free port', readPort)
    .option('--token-file <file>', 'token for HTTP writes. Default: $ROLLCALL_TOKEN')
    .option('--read-token-file <file>', 'token for HTTP reads. Default: $ROLLCALL_READ_TOKEN')
    .option('--console [path]', 'open a console, at this path or the default path')
    .option('--log-level <level>', 'debug, info, warn or error. Default info', readLevel)
    .option('--json', 'print the output, errors and log as JSON')
    // Not listed, so that the text fits into a terminal with 24 lines.
    .addOption(new Option('--administrator <id>').argParser(eachId).hideHelp())
    .addOption(new Option('--admin-token-file <file>').hideHelp())
    .addOption(new Option('--no-page').hideHelp())
    .addHelpOption(new Option('-h, --help').hideHelp())
  command.action(async () => {
    const options = command.opts<Flags>()
    const { config, secretFile, tokenFile, readTokenFile, adminTokenFile, console, logLevel } = options
    const { httpHost, httpPort, page } = options
    await run({
      role: roleOf(options),
      config,
      secretFile,
      tokenFile,
      readTokenFile,
      adminTokenFile,
      console,
      logLevel,
      registry: {
        ...Object.fromEntries(REGISTRY_FLAGS.map((name) => [name, options[name]])),
        administrators: options.administrator,
      },
      http: { host: httpHost, port: httpPort, page: page ? undefined : false },
    })
  })
}

function readPort(text: string): number {
  const port = Number(text)
  if (/^\d+$/.test(text) && port <= 65_535) return port
  throw new InvalidArgumentError('It must be a port, 0 to 65535.')
}

function readLevel(text: string): LogLevel {
  if (isLogLevel(text)) return text
  throw new InvalidArgumentError(`It must be one of ${LOG_LEVELS.join(', ')}.`)
}
